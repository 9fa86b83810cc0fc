// Batches that may add or finish jobs. Those operations become puts and deletes, which any node can execute.
import { type BatchOptions, execute, executeAtomically, type Outcome } from "../batch.js";
import { withoutEffect } from "../call.js";
import type { Entry } from "../entry.js";
import { BadRequest, ConditionFailed, DistriKVError, JobLost, Unavailable } from "../errors.js";
import type { Nodes } from "../nodes.js";
import { ifMissing, isWrite, op, type Operation } from "../operations.js";
import { randomKey } from "../random.js";
import { idIn, isJobKey, NAME_RECORD_TTL_MS, nameRecordKey, newJobKey } from "./layout.js";

export const jobLost = (): JobLost =>
  new JobLost("the job's receipt has ended: another worker has taken the job, or it was finished, cancelled or given back");

/** The put of an add. `key` is below the queue's base. Default: a new one. */
export function jobPut({ fields, adds }: Operation, key = newJobKey(adds?.delayMs ?? 0)): Operation<string> {
  const id = idIn(key);
  return { fields: { op: "put", key: `${adds?.base ?? ""}${key}`, value: fields.value ?? "", content_type: fields.content_type }, read: () => id };
}

/** Stores each value unless its key exists. Returns the stored ones. */
async function firstValues(nodes: Nodes, records: [string, string][], { signal, timeoutMs, trace }: BatchOptions): Promise<string[]> {
  const puts = records.map(([key, value]) => op.put(key, value, { condition: ifMissing(), ttlMs: NAME_RECORD_TTL_MS }));
  const outcomes = await execute(nodes, puts, { signal, timeoutMs, trace, idempotencyKey: randomKey() });
  for (const outcome of outcomes) if (!outcome.ok && !(outcome.error instanceof ConditionFailed)) throw withoutEffect(outcome.error);
  if (outcomes.every(({ ok }) => ok)) return records.map(([, value]) => value);
  const reads = (await execute(nodes, records.map(([key]) => op.get(key)), { signal, timeoutMs, trace })) as Outcome<Entry | undefined>[];
  return reads.map((read) => {
    if (!read.ok) throw read.error;
    if (!read.value) throw new Unavailable("the record of the idempotency key has just expired; nothing was written");
    if (!isJobKey(read.value.value)) throw new BadRequest(`${read.value.key} does not name a job; delete that key`);
    return read.value.value;
  });
}

/** Gives each add its key. A write that another call may repeat must have the same keys then, so those are stored first. */
async function withJobKeys(nodes: Nodes, operations: readonly Operation[], options: BatchOptions): Promise<Operation[]> {
  const idempotencyKey = options.idempotencyKey ?? undefined;
  const adds = operations.flatMap(({ adds: add, fields }) => (add ? [{ ...add, job: fields.value ?? "" }] : []));
  const stored = idempotencyKey === undefined ? [] : await firstValues(nodes,
    adds.map(({ base, delayMs, job }, ordinal) => [nameRecordKey(nodes.hash, base, idempotencyKey, ordinal, job), newJobKey(delayMs)]), options);
  return operations.map((operation) => (operation.adds ? jobPut(operation, stored.shift()) : operation));
}

const hasJobs = (operations: readonly Operation[]): boolean => operations.some(({ adds, finishes }) => adds ?? finishes);

export async function executeWithJobs(nodes: Nodes, operations: readonly Operation[], options: BatchOptions): Promise<Outcome<unknown>[]> {
  if (operations.some(({ fields }) => fields.op === "check") && operations.some(isWrite)) {
    throw new TypeError("a check stops the writes beside it only in an atomic batch; use executeAtomically(), or send the check separately");
  }
  if (!hasJobs(operations)) return execute(nodes, operations, options);
  if (operations.some(({ finishes }) => finishes)) throw new TypeError("op.finishJob() needs executeAtomically() or transact()");
  return execute(nodes, await withJobKeys(nodes, operations, options), options);
}

/**
 * The finishes go before the other writes, which may need the space that they free in a full quota.
 * `ownKey` is an idempotency key that no other call has, so the names of its jobs need no record. It excludes one in `options`.
 */
export async function executeAtomicallyWithJobs(nodes: Nodes, operations: readonly Operation[], options: BatchOptions,
  ownKey?: string): Promise<unknown[]> {
  const keyed = ownKey === undefined ? options : { ...options, idempotencyKey: ownKey };
  if (!hasJobs(operations)) return executeAtomically(nodes, operations, keyed);
  const given = (await withJobKeys(nodes, operations, options)).map((operation, index) => ({ operation, index }));
  const finishes = given.flatMap((step) => (step.operation.finishes ? [step, ...step.operation.finishes.deletes.map((operation) =>
    ({ operation, index: step.index }))] : []));
  const others = given.filter(({ operation }) => !operation.finishes);
  const firstWrite = operations.findIndex(isWrite);
  const steps = [...others.slice(0, firstWrite), ...finishes, ...others.slice(firstWrite)];
  const results = executeAtomically(nodes, steps.map(({ operation }) => operation), keyed).then((all) => {
    const own = operations.map((): unknown => undefined);
    for (const [at, { operation, index }] of steps.entries()) if (operation === given[index]?.operation) own[index] = all[at];
    return own;
  }, (error: unknown) => {
    const step = error instanceof DistriKVError && error.operation !== undefined ? steps[error.operation] : undefined;
    if (!step) throw error;
    const failure = step.operation.finishes && error instanceof ConditionFailed ? jobLost() : (error as DistriKVError);
    failure.operation = step.index;
    throw failure;
  });
  return operations.reduce((ending, { finishes: one }) => one?.job.follow?.(ending) ?? ending, results);
}
