/** A channel whose messages are delivered when the test says so, in any order or not at all. */

/** A broadcast channel: each endpoint sends to all others, and the test delivers the messages. */
export class ScheduledChannel {
  #ends = [];
  /** The pending deliveries. */
  waiting = [];
  /** How many messages have been posted. */
  posted = 0;

  /** Adds an endpoint, and returns it. */
  join() {
    const end = { listener: () => {} };
    this.#ends.push(end);
    return {
      post: (message) => {
        this.posted += 1;
        for (const other of this.#ends) {
          if (other !== end) this.waiting.push([other, message.slice()]);
        }
      },
      onMessage: (listener) => {
        end.listener = listener;
        return () => {
          end.listener = () => {};
        };
      },
    };
  }

  /** Delivers the pending message at index `at`. With `twice`, it also queues a duplicate. */
  deliver(at, twice = false) {
    const [[end, message]] = this.waiting.splice(at, 1);
    if (twice) this.waiting.push([end, message]);
    end.listener(message);
  }

  /** Delivers everything, in the order it was sent. */
  deliverAll() {
    while (this.waiting.length > 0) this.deliver(0);
  }
}
