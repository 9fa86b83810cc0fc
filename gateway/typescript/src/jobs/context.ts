// Keeps a worker in the async context of work(), although the application's callbacks may call AsyncLocalStorage.enterWith().
import { builtinModule } from "../environment.js";

/** Browsers have no such context. */
const AsyncResource = builtinModule("node:async_hooks")?.AsyncResource;

/** Calls a function of the application in the present context, which that function cannot change for its caller. */
export function isolated<Given extends unknown[], T>(callback: (...given: Given) => T, ...given: Given): T {
  return AsyncResource ? new AsyncResource("distrikv").runInAsyncScope(callback, undefined, ...given) : callback(...given);
}

/** The function runs in the present context, whoever calls it. */
export function bound(callback: () => void): () => void {
  return AsyncResource?.bind(callback) ?? callback;
}
