import { watchUpdates } from 'tidecache/register';

watchUpdates((apply) => {
  const button = document.querySelector('#update');
  button.hidden = false;
  button.onclick = apply;
});
