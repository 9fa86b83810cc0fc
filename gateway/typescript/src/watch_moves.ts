// When a watch leaves a node that cannot reach the shards. gateway/client/watches/watch_moves.hpp explains the rules.

const MOVES_PER_ROUND = 3;
const HEALTHY_HEARTBEATS = 10;
const FIRST_RETRY_HEARTBEATS = 64;

export class WatchMoves {
  #healthy = 0;
  #unhealthy = 0;
  #retryAt = FIRST_RETRY_HEARTBEATS;
  /** What each node of this round has reported. */
  #round: number[] = [];
  #accepted = 0;

  /** Call it for each heartbeat, with the number of names in its field `unreachable`. */
  shouldLeave(unreachable: number): boolean {
    if (unreachable === 0) {
      if (++this.#healthy === HEALTHY_HEARTBEATS) [this.#unhealthy, this.#retryAt, this.#round, this.#accepted] = [0, FIRST_RETRY_HEARTBEATS, [], 0];
      return false;
    }
    this.#healthy = 0;
    if (++this.#unhealthy === this.#retryAt) [this.#retryAt, this.#accepted] = [2 * this.#retryAt, 0];
    if (unreachable > this.#accepted) this.#round.push(unreachable);
    if (this.#round.length > MOVES_PER_ROUND) [this.#accepted, this.#round] = [Math.min(...this.#round), []];
    return unreachable > this.#accepted;
  }
}
