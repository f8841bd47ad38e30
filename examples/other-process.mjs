/** Controls a child process that runs calls on its own cache instance. */
import { fork } from 'node:child_process';
import { once } from 'node:events';

/**
 * Forks `script`, and resolves with `{ ask, end }` once it is ready. `ask` rejects if the process
 * has exited.
 */
export async function startOther(script, args) {
  const child = fork(script, args);
  const exit = once(child, 'exit');
  // Ignore the error of sending to a process that has exited. Its exit code is more useful.
  const send = (call) => child.send(call, () => {});
  const answer = async () => {
    const ended = exit.then(fail);
    return (await Promise.race([once(child, 'message'), ended]))[0];
  };
  await answer();
  return {
    ask(...call) {
      send(call);
      return answer();
    },
    async end() {
      send(['close']);
      const how = await exit;
      if (how[0] !== 0) fail(how);
    },
  };
}

function fail([code, signal]) {
  throw new Error(`the other process has ended with ${code ?? signal}`);
}
