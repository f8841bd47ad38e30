/** For Node and for pages: `cpu` reads a clock in microseconds, and `turn` ends the turn. */

const inNode = () => ({
  cpu() {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
  turn: () => new Promise((resolve) => setImmediate(resolve)),
});

/** Pages have no CPU time, and a timer's delay would let the processor sleep. */
function inPage() {
  const channel = new MessageChannel();
  return {
    cpu: () => 1e3 * performance.now(),
    turn: () =>
      new Promise((resolve) => {
        channel.port1.onmessage = resolve;
        channel.port2.postMessage(0);
      }),
  };
}

export const clocks = typeof document === 'undefined' ? inNode() : inPage();
