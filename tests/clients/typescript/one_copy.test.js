// Vitest resolves an import by rules of its own, and leaves require() to Node.
import { createRequire } from "node:module";
import { PermanentError } from "distrikv";

test("import and require give the same classes", () => {
  expect(createRequire(import.meta.url)("distrikv").PermanentError).toBe(PermanentError);
});
