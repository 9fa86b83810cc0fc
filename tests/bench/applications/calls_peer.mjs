// The forms of ioredis for calls.mjs. A form that ends with WAIT or WAITAOF answers a write once both replicas have it.
import { Redis } from "ioredis";

const REPLICAS = 2;
const WAIT_MS = 10_000;
const WAITS = { WAIT: ["wait", REPLICAS, WAIT_MS], WAITAOF: ["call", "waitaof", 1, REPLICAS, WAIT_MS] };

export class Peer {
  #wait;
  #pipelines;
  #idle = [];
  /** The writes that will share the next pipeline. */
  #group;
  #lastGroup = Promise.resolve();

  constructor(address, form) {
    this.#wait = WAITS[form.split(" ").at(-1)];
    this.#pipelines = form.includes("pipelining");
    this.redis = new Redis(`redis://${address}`, { enableAutoPipelining: this.#pipelines });
  }

  /** A wait blocks its connection, so such writes do not use that of the reads. */
  write(name, ...words) {
    if (!this.#wait) return this.redis[name](...words);
    const command = [name, ...words];
    return this.#pipelines ? this.#writeInGroup(command) : this.alone(async (own) => (await this.confirmed(own, [command]))[0]);
  }

  /** Lends `work` a connection that nothing else uses. */
  async alone(work) {
    const own = this.#idle.pop() ?? this.redis.duplicate({ enableAutoPipelining: false });
    const result = await work(own);
    this.#idle.push(own);
    return result;
  }

  /** Sends the commands together with the wait, and returns their replies. */
  async confirmed(connection, commands) {
    const replies = (await connection.pipeline(this.#wait ? [...commands, this.#wait] : commands).exec()).map(([error, reply]) => {
      if (error) throw error;
      return reply;
    });
    if (this.#wait && [replies.at(-1)].flat().at(-1) !== REPLICAS) throw new Error("a replica is missing");
    return replies;
  }

  /** The writes that come during one wait share the next. */
  #writeInGroup(command) {
    if (!this.#group) {
      const group = (this.#group = []);
      this.#lastGroup = this.#lastGroup.then(() => new Promise(setImmediate)).then(() => {
        this.#group = undefined;
        return this.alone((own) => this.confirmed(own, group));
      });
    }
    const at = this.#group.push(command) - 1;
    return this.#lastGroup.then((replies) => replies[at]);
  }
}
