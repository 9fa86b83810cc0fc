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

/** Of the error and of its causes. */
function summariesOf(thrown: unknown): string[] {
  const summaries = [summaryOf(thrown)];
  for (let error = thrown; isError(error) && error.cause !== undefined && summaries.length <= MOST_CAUSES;) {
    summaries.push(summaryOf((error = error.cause)));
  }
  return summaries;
}

/** Valid UTF-8, cut at a character. */
function cut(text: string, mostBytes: number): PlainBytes {
  const bytes = new Uint8Array(mostBytes);
  return bytes.slice(0, new TextEncoder().encodeInto(text, bytes).written);
}

/** The first lines of the error and of its causes, as one line, because a job that waits keeps no more. */
export function errorLine(thrown: unknown, mostBytes: number): PlainBytes {
  const lines = summariesOf(thrown).map((summary) => summary.replace(/^(?<type>\w+: )?\s+/, "$<type>").split("\n", 1)[0]);
  return cut(lines.join(" Caused by: "), mostBytes);
}

/** The type and the message of the error and of its causes, and then its stack. */
export function errorText(thrown: unknown): PlainBytes {
  let text = summariesOf(thrown).join("\nCaused by: ");
  // In V8, the stack repeats the message.
  if (isError(thrown) && typeof thrown.stack === "string") text += `\n${thrown.stack.slice(thrown.stack.indexOf("\n    at ") + 1)}`;
  return cut(text, MOST_BYTES);
}
