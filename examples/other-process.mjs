/** Another process that makes calls on its own cache when it is asked to. */
import { fork } from 'node:child_process';
import { once } from 'node:events';

/** Starts `script`; resolves with what asks it, once it is ready. Asking rejects if it has ended. */
export async function startOther(script, args) {
  const child = fork(script, args);
  const exit = once(child, 'exit');
  // A message to a process that has ended fails; its exit code says more.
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
