// The package's public names. This is the entry point `distrikv/fetch`, and outside of Node also `distrikv`.
export type { BatchOptions, Outcome, Outcomes, Results } from "./batch.js";
export type { Bytes } from "./bytes.js";
export type { Abortable, CallOptions, ReadOptions, WriteOptions } from "./call.js";
export { Client } from "./client.js";
export { Entry, Group, type Listing } from "./entry.js";
export {
  BadRequest, ConditionFailed, Conflict, Corrupt, DiskFull, DistriKVError, Forbidden, HandlerStuck, InternalError, InvalidJson, IoError,
  JobHeld, JobLost, LeaseEnded, LockLost, LockTimeout, NotACounter, Overloaded, PermanentError, Reused, TimeLimitExceeded, TooLarge,
  Unauthenticated, Unavailable, UnknownOutcome,
} from "./errors.js";
export type { Job, StoredJob } from "./jobs/job.js";
export type { TakeOptions, WorkOptions } from "./jobs/job_options.js";
export type { DeadJob, FoundJob, JobState, ListedJob, QueueList, QueueStatus } from "./jobs/lists.js";
export type { JobQueue } from "./jobs/queue.js";
export { KeyvStore } from "./keyv.js";
export type { Lease } from "./lease.js";
export type { Lock, LockOptions } from "./lock.js";
export type { ClientOptions } from "./nodes.js";
export {
  type Condition, type Conditional, ifExists, ifMissing, ifValue, ifVersion, type IncrementOptions, type IncrementResult, type JobOptions, op,
  type Operation, type PutOptions, type PutResult, type TouchOptions,
} from "./operations.js";
export type { DeleteAllOptions, Range, ScanOptions } from "./scan.js";
export type { CallInfo, CallName } from "./trace.js";
export type { Pair, Transaction } from "./transaction.js";
export { compareVersions, Session, type Version } from "./versions.js";
export type { WaitOptions } from "./wait.js";
export type { Deletion, WatchEvent, WatchOptions } from "./watch.js";
