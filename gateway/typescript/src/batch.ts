// Runs operations. They go on the stream or to POST /v1/batch, which takes any key, never redirects, and needs only one CORS preflight.
import { keyPath, toBinary, toBytes } from "./bytes.js";
import { Call, type Effect, inDoubt, isOutcome, type ReadOptions, withoutEffect, type WriteOptions } from "./call.js";
import { DistriKVError, errorOf, Forbidden, InternalError, isTransient, UnknownOutcome } from "./errors.js";
import type { HeadStart } from "./head_start.js";
import { checkedTimeout, type HttpRequest, type Nodes, type Reply } from "./nodes.js";
import { subjectOf } from "./observer.js";
import { type Fields, isWrite, type Operation, operationJson, type ResultJson } from "./operations.js";
import { survivesPath } from "./path_check.js";
import { randomKey } from "./random.js";
import type { Batch } from "./streams.js";
import type { CallName } from "./trace.js";
import { fromEtag } from "./versions.js";

export type BatchOptions = ReadOptions & WriteOptions;
export type Outcome<T> = { ok: true; value: T } | { ok: false; error: DistriKVError };
export type Results<T extends readonly Operation[]> = { -readonly [I in keyof T]: T[I] extends Operation<infer R> ? R : never };
export type Outcomes<T extends readonly Operation[]> = { -readonly [I in keyof T]: T[I] extends Operation<infer R> ? Outcome<R> : never };

/** A larger value is sent as the body of a PUT. In JSON, the largest ones would exceed the limit of a request. */
const LARGE_VALUE = 1 << 20;

/** The node keeps no result of a get, so a repeated one must not see the batch's later writes. */
function canBeResent(operations: readonly Operation[], atomic: boolean): boolean {
  if (operations.every(({ fields }) => fields.op !== "get")) return true;
  if (atomic) return false;
  const read = new Set<string>();
  for (const operation of operations) {
    const key = toBinary(operation.fields.key ?? "");
    if (operation.fields.op === "get") read.add(key);
    else if (isWrite(operation) && read.has(key)) return false;
  }
  return true;
}

function idempotencyKeyOf(nodes: Nodes, operations: readonly Operation[], atomic: boolean, options: WriteOptions): string | undefined {
  const given = options.idempotencyKey ?? undefined;
  if (given !== undefined && /[^ -~]/.test(given)) throw new TypeError("idempotencyKey must be printable ASCII");
  return given ?? (nodes.exactlyOnce && canBeResent(operations, atomic) ? randomKey() : undefined);
}

export function batchOf(nodes: Nodes, operations: readonly Operation[], atomic: boolean, options: BatchOptions): Batch {
  const kind = operations.some(isWrite) ? "write" : options.fromReplica ? "replica read" : "read";
  const idempotencyKey = kind === "write" ? idempotencyKeyOf(nodes, operations, atomic, options) : undefined;
  return { operations, atomic, kind, fromReplica: Boolean(options.fromReplica), ack: nodes.ack, idempotencyKey, session: options.session };
}

function effectOf({ kind, idempotencyKey }: Batch): Effect {
  return kind !== "write" ? "harmless" : idempotencyKey === undefined ? "unsafe" : "idempotent";
}

export function batchRequest(nodes: Nodes, batch: Batch): HttpRequest {
  const { operations, atomic, fromReplica, ack, idempotencyKey } = batch;
  const modes = (ack === undefined ? "" : `,"ack":${JSON.stringify(ack)}`) + (fromReplica ? ',"read":"replica"' : "");
  const body = `{"atomic":${String(atomic)}${modes},"operations":[${operations.map(operationJson).join(",")}]}`;
  const headers = { "Content-Type": "application/json", "Idempotency-Key": idempotencyKey };
  return { method: "POST", path: "/v1/batch", headers, body, needs: batch, streamCall: nodes.streamCallOf(batch) };
}

/** A session must see each reply, and an urgent call must not queue behind others on a stream. */
function headStartOf(nodes: Nodes, batch: Batch, { signal, timeoutMs, session, isUrgent, trace }: BatchOptions): HeadStart | undefined {
  if (session !== undefined || isUrgent === true || signal?.aborted) return undefined;
  const headStart = nodes.headStart(batch, checkedTimeout(timeoutMs ?? nodes.timeoutMs));
  if (headStart) trace?.noteAttempt(headStart.node);
  return headStart;
}

function valuesOf(operations: readonly Operation[], results: ResultJson[]): unknown[] {
  return operations.map((operation, index) => operation.read(results[index] as ResultJson));
}

/** A put as a request of its own. It cannot have `if_value`. */
export function putRequest(nodes: Nodes, path: string, fields: Fields, key?: string): HttpRequest {
  const headers = { "Content-Type": fields.content_type && toBinary(fields.content_type), "If-Match": fields.if_match,
    "If-None-Match": fields.if_none_match, "Idempotency-Key": key };
  const query = { ack: nodes.ack, ttl: fields.ttl, lease: fields.lease };
  return { method: "PUT", path, query, headers, body: toBytes(fields.value ?? ""), needs: { kind: "write", operations: [{ fields }] } };
}

export function resultsOf(reply: Reply, operations: readonly Operation[]): ResultJson[] {
  const { results } = reply.json() as { results?: ResultJson[] };
  if (results?.length === operations.length) return results;
  const error = reply.error();
  if (error instanceof Forbidden) error.operation = operations.length === 1 ? 0 : reply.json().error?.operation;
  throw error;
}

export function failureOf({ error, status, etag }: ResultJson): DistriKVError | undefined {
  return error && error.code !== "not_found" ? errorOf(status, error, etag && fromEtag(etag)) : undefined;
}

export async function executeAtomically(nodes: Nodes, [...operations]: readonly Operation[], options: BatchOptions): Promise<unknown[]> {
  if (operations.length === 0) return [];
  const batch = batchOf(nodes, operations, true, options);
  const headStart = headStartOf(nodes, batch, options);
  const prompt = headStart && await headStart.results(options.signal);
  if (prompt) return valuesOf(operations, prompt);
  return new Call(nodes, effectOf(batch), options).after(headStart).run(batchRequest(nodes, batch), (reply) => {
    const results = resultsOf(reply, operations);
    for (const [index, result] of results.entries()) {
      const failure = result.error?.code === "aborted" ? undefined : failureOf(result);
      if (!failure) continue;
      // A batch that fails as a whole repeats its error in every result.
      if (results.length === 1 || results.some(({ error }) => error?.code === "aborted")) failure.operation = index;
      throw failure;
    }
    if (results.some(failureOf)) throw new InternalError("the batch was aborted without a cause");
    return valuesOf(operations, results);
  });
}

/** One operation of a batch that is not atomic, over the attempts. */
class Progress {
  /** Once the operation has an answer that no retry can change. */
  #outcome: Outcome<unknown> | undefined;
  #failure: DistriKVError | undefined;
  #isInDoubt = false;

  constructor(private readonly operation: Operation) {}

  /** Returns the error if the operation needs a retry. */
  take(result: ResultJson): DistriKVError | undefined {
    if (this.#outcome) return undefined;
    const error = (this.#failure = failureOf(result));
    if (!error) this.#outcome = { ok: true, value: this.operation.read(result) };
    else if (isOutcome(error)) this.#outcome = { ok: false, error };
    this.#isInDoubt ||= error instanceof UnknownOutcome || error instanceof InternalError;
    return isTransient(error) ? error : undefined;
  }

  /** `callError` ended the last attempt. */
  finish(isCallInDoubt: boolean, callError: DistriKVError | undefined): Outcome<unknown> {
    if (this.#outcome) return this.#outcome;
    const error = (this.#failure ?? callError) as DistriKVError;
    return { ok: false, error: isWrite(this.operation) && (this.#isInDoubt || isCallInDoubt) ? inDoubt(error) : withoutEffect(error) };
  }
}

/** A retry repeats the whole batch, because the idempotency key identifies each operation by its position. */
async function executeWithRetries(nodes: Nodes, batch: Batch, options: BatchOptions, headStart: HeadStart | undefined): Promise<Outcome<unknown>[]> {
  const [{ operations }, effect] = [batch, effectOf(batch)];
  const all = operations.map((operation) => new Progress(operation));
  const call = new Call(nodes, effect, options).after(headStart);
  let callError: DistriKVError | undefined;
  try {
    await call.run(batchRequest(nodes, batch), (reply) => {
      const results = resultsOf(reply, operations);
      const errors = all.map((progress, index) => progress.take(results[index] as ResultJson));
      const isRepeatable = effect !== "unsafe" || errors.every((error) => error && !(error instanceof UnknownOutcome));
      const error = errors.find(Boolean);
      if (error && isRepeatable) throw withoutEffect(error); // each operation keeps its own doubt
      call.isRefused = error !== undefined;
    });
  } catch (error) {
    if (!(error instanceof DistriKVError) || options.signal?.aborted) throw error;
    callError = error;
  }
  return all.map((progress) => progress.finish(call.isInDoubt, callError));
}

/** It copies the array, as executeAtomically() does, because the caller may reuse that. */
export async function execute(nodes: Nodes, [...operations]: readonly Operation[], options: BatchOptions): Promise<Outcome<unknown>[]> {
  if (operations.length === 0) return [];
  const batch = batchOf(nodes, operations, false, options);
  const headStart = headStartOf(nodes, batch, options);
  const prompt = headStart && await headStart.results(options.signal);
  return prompt ? valuesOf(operations, prompt).map((value) => ({ ok: true, value })) : executeWithRetries(nodes, batch, options, headStart);
}

/** With `isWholeCall` it names its errors, which spares the most frequent calls the cost of Observer.run(). */
export async function executeOne<T>(nodes: Nodes, operation: Operation<T>, options: BatchOptions, isWholeCall = false): Promise<T> {
  const { fields } = operation;
  const batch = batchOf(nodes, [operation], false, options);
  const path = (fields.value?.length ?? 0) > LARGE_VALUE && fields.if_value === undefined ? keyPath(fields.key ?? "") : undefined;
  try {
    if (path !== undefined && await survivesPath(nodes, fields.key ?? "", options)) {
      return await new Call(nodes, effectOf(batch), options).run(putRequest(nodes, path, fields, batch.idempotencyKey),
        (reply) => operation.read({ status: reply.expect(200, 201).response.status, etag: reply.header("ETag") }));
    }
    const headStart = headStartOf(nodes, batch, options);
    const prompt = headStart && await headStart.results(options.signal);
    if (prompt) return operation.read(prompt[0] as ResultJson);
    const [outcome] = (await executeWithRetries(nodes, batch, options, headStart)) as [Outcome<T>];
    if (outcome.ok) return outcome.value;
    outcome.error.operation = undefined; // the caller has sent no batch
    throw outcome.error;
  } catch (error) {
    throw isWholeCall ? nodes.observer.named(error, subjectOf(operation), options.signal) : error;
  }
}

function observeOne<T>(nodes: Nodes, operation: Operation<T>, options: BatchOptions): Promise<T> {
  const { op: name, key } = operation.fields;
  return nodes.observer.run({ name: name as CallName, key }, options, (traced) => executeOne(nodes, operation, traced));
}

/** An application's call of one operation. */
export function callOne<T>(nodes: Nodes, operation: Operation<T>, options: BatchOptions): Promise<T> {
  return nodes.observer.isActive ? observeOne(nodes, operation, options) : executeOne(nodes, operation, options, true);
}
