/** Clocks for Node and pages. `cpu` returns microseconds, and `turn` yields to the event loop. */

const inNode = () => ({
  cpu() {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
  turn: () => new Promise((resolve) => setImmediate(resolve)),
});

/** Pages cannot read CPU time. `turn` avoids a timer, whose delay would let the CPU sleep. */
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
