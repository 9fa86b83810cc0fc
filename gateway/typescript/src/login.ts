// What a credentials file decides for the client. Only the client for Node reads one.
import type { DistriKVError } from "./errors.js";
import type { Refusals } from "./refusals.js";

export const mayGetToken = (node: string): boolean => /^(https:|http:\/\/localhost(:\d+)?(\/|$))/.test(node);

/** Its errors are Unauthenticated, and say why the file was last unreadable, if it was. */
export interface Login {
  readonly token: string;
  /** `token`, or undefined for an http URL that the file allows without one. Throws if the file does not allow the URL. */
  tokenFor(node: string, token: string): string | undefined;
  /** For a reply with the status 401. */
  refusedBy(node: string): DistriKVError;
  /** For a certificate that cannot be verified. */
  distrusts(node: string, why: string, cause: unknown): DistriKVError;
  /** Whether a call tries again after this error. It may read the file again. `refusals` are those of that call. */
  logsInAgain(error: DistriKVError, refusals: Refusals): boolean;
}
