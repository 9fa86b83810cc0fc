// Shows a client's calls to the application: it names them in their errors, and reports them to the hook and the tracing channel.
// Only the outermost function of a call uses it, so that the requests inside a call are not reported as calls of their own.
// An error's stack leads to the caller only through promises that have a single reaction, so other waiters need a promise of their own.
import type { TracingChannel } from "node:diagnostics_channel";
import type { Bytes } from "./bytes.js";
import { builtinModule } from "./environment.js";
import { DistriKVError, namedError } from "./errors.js";
import { readReceipt } from "./jobs/layout.js";
import type { Operation } from "./operations.js";
import { flattened } from "./options.js";
import { type CallInfo, type CallName, Trace } from "./trace.js";

export type Hook = (call: CallInfo) => unknown;

/** A call, or one operation of a batch. */
export interface Subject<Name = string> {
  readonly name: Name;
  readonly key?: Bytes | undefined;
  /** Those to which an error's `operation` refers. */
  readonly operations?: readonly Operation[];
}

interface Options {
  signal?: AbortSignal | undefined;
}

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

const queueAt = (key: string): string => key.replace(/\{(.*?)\}\.queue\/.*/s, "$1");

export function subjectOf(operation: Operation): Subject {
  const { fields, adds, finishes } = operation; // not in the signature, because the declarations lack internal fields
  if (adds) return { name: "queue_add", key: queueAt(adds.base) };
  if (finishes) return { name: "queue_finish", key: queueAt(readReceipt(finishes.job.receipt).job) };
  return { name: fields.op, key: fields.key ?? fields.prefix };
}

/** It copies the array, because the caller may reuse that. */
export function batchSubject(name: CallName, [...operations]: readonly Operation[]): Subject<CallName> & { operations: Operation[] } {
  return { name, key: operations[0] && subjectOf(operations[0]).key, operations };
}

function logFailure(error: unknown): void {
  console.error("distrikv: onCall has failed:", error);
}

export class Observer {
  readonly #hook: Hook | undefined;
  readonly #channel: TracingChannel<CallInfo> | undefined = builtinModule("node:diagnostics_channel")?.tracingChannel("distrikv:call");
  readonly #secretPrefixes = new Set<string>();

  constructor(hook: Hook | undefined) {
    if (hook !== undefined && typeof hook !== "function") throw new TypeError("onCall must be a function");
    this.#hook = hook;
  }

  get isActive(): boolean {
    return this.#hook !== undefined || this.#channel?.hasSubscribers === true;
  }

  /** Errors and records then show only this prefix of the keys that begin with it. */
  hideKeys(prefix: string): void {
    this.#secretPrefixes.add(prefix);
  }

  /** Runs `work` as one call. It must pass the options that it gets, or their `trace`, to the requests whose attempts count. */
  async run<Given extends Options, T>(subject: Subject<CallName>, options: Given,
    work: (options: Given & { trace?: Trace }) => Promise<T>): Promise<T> {
    try {
      return await (this.isActive ? this.#report(subject, options, work) : work(options));
    } catch (error) {
      throw this.named(error, subject, options.signal);
    }
  }

  /** The error as the caller gets it. The reason of the caller's signal, and an error that has a name already, stay as they are. */
  named<E>(error: E, subject: Subject, signal?: AbortSignal): E {
    if (!(error instanceof DistriKVError) || error.key !== undefined || error === signal?.reason) return error;
    const failed = error.operation === undefined ? undefined : subject.operations?.[error.operation];
    const { name, key } = failed ? subjectOf(failed) : subject;
    const named = namedError(error, name, this.#shown(key));
    // A stack has only ten frames.
    (Error as Partial<ErrorConstructor>).captureStackTrace?.(named, this.named); // eslint-disable-line @typescript-eslint/unbound-method
    return named;
  }

  /** Publishes the events of tracePromise(), which would also put the result on the record. */
  async #report<Given extends Options, T>(subject: Subject<CallName>, options: Given,
    work: (options: Given & { trace: Trace }) => Promise<T>): Promise<T> {
    const [channel, trace, startMs] = [this.#channel?.hasSubscribers ? this.#channel : undefined, new Trace(), performance.now()];
    const call: CallInfo = { operation: subject.name, key: this.#shown(subject.key), durationMs: 0, attempts: 0, node: "", error: undefined,
      retryCause: "" };
    const start = (): Promise<T> => {
      try {
        return work({ ...flattened(options), trace });
      } finally {
        channel?.end.publish(call);
      }
    };
    try {
      const result = await (channel ? channel.start.runStores(call, start) : start());
      call.error = trace.returnedError;
      return result;
    } catch (error) {
      throw (call.error = this.named(error, subject, options.signal));
    } finally {
      Object.assign(call, { durationMs: performance.now() - startMs, attempts: trace.attempts, node: trace.node, retryCause: trace.retryCause });
      if (call.error !== undefined) channel?.error.publish(call);
      channel?.asyncStart.publish(call);
      channel?.asyncEnd.publish(call);
      this.#callHook(call);
    }
  }

  #callHook(call: CallInfo): void {
    const hook = this.#hook;
    try {
      const result = hook?.(call);
      if (result) Promise.resolve(result).catch(logFailure);
    } catch (error) {
      logFailure(error);
    }
  }

  #shown(key: Bytes = ""): string {
    const text = typeof key === "string" ? key : decoder.decode(key);
    for (const prefix of this.#secretPrefixes) if (text.startsWith(prefix)) return prefix;
    return text;
  }
}
