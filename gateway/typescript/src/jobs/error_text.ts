// The text that is stored with a job that has failed.
import type { PlainBytes } from "../bytes.js";

const MOST_BYTES = 4096;
/** Causes may form a cycle. */
const MOST_CAUSES = 4;

/** Not `instanceof`, because an error may come from another realm, as in Jest. */
const isError = (given: unknown): given is Error => typeof (given as Partial<Error> | null | undefined)?.message === "string";

function summaryOf(thrown: unknown): string {
  if (isError(thrown)) return `${thrown.name || "Error"}: ${thrown.message}`;
  try {
    return typeof thrown === "object" ? JSON.stringify(thrown) : (thrown as { toString(): string } | undefined)?.toString() ?? "undefined";
  } catch {
    return Object.prototype.toString.call(thrown);
  }
}

function withCauses(thrown: unknown): string {
  let text = summaryOf(thrown);
  for (let error = thrown, count = 0; isError(error) && error.cause !== undefined && count < MOST_CAUSES; count++) {
    text += `\nCaused by: ${summaryOf((error = error.cause))}`;
  }
  return text;
}

/** Valid UTF-8, cut at a character. */
function cut(text: string, mostBytes: number): PlainBytes {
  const bytes = new Uint8Array(mostBytes);
  return bytes.slice(0, new TextEncoder().encodeInto(text, bytes).written);
}

/** The type and the message of the error and of its causes, on one line, because a job that waits keeps no more. */
export function errorLine(thrown: unknown, mostBytes: number): PlainBytes {
  return cut(withCauses(thrown).slice(0, mostBytes).replace(/\s+/g, " "), mostBytes);
}

/** The same on several lines, and then its stack. */
export function errorText(thrown: unknown): PlainBytes {
  let text = withCauses(thrown);
  // In V8, the stack repeats the message.
  if (isError(thrown) && typeof thrown.stack === "string") text += `\n${thrown.stack.slice(thrown.stack.indexOf("\n    at ") + 1)}`;
  return cut(text, MOST_BYTES);
}
