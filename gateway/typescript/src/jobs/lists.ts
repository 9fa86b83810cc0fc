// What the lists of queues and jobs return.
import { percentEncoded } from "../bytes.js";
import { Call, type CallOptions } from "../call.js";
import type { Nodes } from "../nodes.js";
import { type JobJson, StoredJob } from "./job.js";
import { askQueueRoute, requireSafePath } from "./routes.js";

export interface QueueStatus {
  /** Due, and not held. */
  ready: number;
  held: number;
  delayed: number;
  /** Set aside. */
  dead: number;
  /** Of the jobs that are due or held, if there is one. */
  oldestAgeMs: number | undefined;
  /** Whether a count has stopped at 10,000. */
  capped: boolean;
  paused: boolean;
}

export interface QueueList {
  /** Sorted by name. */
  queues: (QueueStatus & { name: string })[];
  /** If the list may lack queues: why, and what to do. */
  incomplete: string | undefined;
}

export type JobState = "ready" | "held" | "delayed";

export interface ListedJob extends StoredJob {
  /** As Date.now() counts. */
  readonly dueAtMs: number;
  /** How many have begun. */
  readonly tries: number;
  /** Of a held job, if its worker has given a name. */
  readonly worker: string | undefined;
  readonly holdLeftMs: number | undefined;
  /** The first line of the last failed try's error. */
  readonly error: string | undefined;
}

/** A job that release 0.8.0 has set aside lacks these fields. */
export interface DeadJob extends StoredJob {
  readonly error: string | undefined;
  readonly tries: number | undefined;
  /** As Date.now() counts. */
  readonly diedAtMs: number | undefined;
}

export type FoundJob = (ListedJob & { readonly state: JobState }) | (DeadJob & { readonly state: "dead" });

export type StatusJson = Partial<QueueStatus> & { oldest_age_ms?: number };
export type ListedJson = JobJson & { due_at_ms: number; tries: number; worker?: string; hold_left_ms?: number; error?: string };
export type DeadJson = JobJson & { error?: string; tries?: number; died_at_ms?: number };
export type FoundJson = (ListedJson & { state: JobState }) | (DeadJson & { state: "dead" });

export function statusOf({ ready = 0, held = 0, delayed = 0, dead = 0, oldest_age_ms, capped = false, paused = false }: StatusJson): QueueStatus {
  return { ready, held, delayed, dead, oldestAgeMs: oldest_age_ms, capped, paused };
}

export function listedJobOf(json: ListedJson): ListedJob {
  const { due_at_ms: dueAtMs, tries, worker, hold_left_ms: holdLeftMs, error } = json;
  return Object.assign(new StoredJob(json), { dueAtMs, tries, worker, holdLeftMs, error });
}

export function deadJobOf(json: DeadJson): DeadJob {
  return Object.assign(new StoredJob(json), { error: json.error, tries: json.tries, diedAtMs: json.died_at_ms });
}

export function foundJobOf(json: FoundJson): FoundJob {
  return json.state === "dead" ? Object.assign(deadJobOf(json), { state: json.state }) : Object.assign(listedJobOf(json), { state: json.state });
}

export async function listQueues(nodes: Nodes, given: unknown, options: CallOptions): Promise<QueueList> {
  if (typeof given !== "string") throw new TypeError("queues() takes a folder, and then its options");
  const folder = given === "" || given.endsWith("/") ? given : `${given}/`;
  return nodes.observer.run({ name: "queue", key: folder }, options, (traced) => queuesIn(nodes, folder, traced));
}

async function queuesIn(nodes: Nodes, folder: string, options: CallOptions): Promise<QueueList> {
  await requireSafePath(nodes, folder, options);
  const reply = await askQueueRoute(nodes, new Call(nodes, "harmless", options), { method: "GET", path: `/v1/queues/${percentEncoded(folder)}` });
  const { queues, incomplete } = reply.json() as { queues?: (StatusJson & { name: string })[]; incomplete?: string };
  if (!queues) throw reply.error();
  return { queues: queues.map((json) => ({ name: json.name, ...statusOf(json) })), incomplete };
}
