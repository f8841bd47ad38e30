/** Another process that makes calls on its own cache when it is asked to. */
import { fork } from 'node:child_process';
import { once } from 'node:events';

/** Starts `script`; resolves with what asks it, once it is ready. Asking rejects if it has ended. */
export async function startOther(script, args) {
  const child = fork(script, args);
  const exit = once(child, 'exit');
  const answer = async () => {
    const ended = exit.then(([code, signal]) => {
      throw new Error(`the other process has ended with ${code ?? signal}`);
    });
    return (await Promise.race([once(child, 'message'), ended]))[0];
  };
  await answer();
  return {
    ask(...call) {
      child.send(call);
      return answer();
    },
    async end() {
      child.send(['close']);
      await exit;
    },
  };
}
