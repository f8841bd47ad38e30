import { serviceWorker } from 'tidecache/vite';

export default {
  plugins: [serviceWorker({ exclude: ['images/**', 'harbours/**'] })],
};
