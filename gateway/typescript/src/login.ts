// What the client needs from a credentials file. Only the client for Node reads one.
import type { DistriKVError } from "./errors.js";

export interface Login {
  readonly path: string;
  readonly token: string;
  /** Whether http URLs may be used, without the token. */
  readonly allowsOpen: boolean;
  /** Keeps the old contents if the file is unreadable, because somebody may be replacing it. */
  reread(): void;
  /** An Unauthenticated with this text, and with the reason why the file was last unreadable. */
  refusal(text: string, options?: ErrorOptions): DistriKVError;
}
