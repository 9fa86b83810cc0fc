// run.py copies the client's sources beside this file.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

export default defineConfig(js.configs.recommended, ts.configs.strictTypeChecked, {
  languageOptions: { parserOptions: { projectService: true } },
  rules: { "eqeqeq": "error", "max-len": ["error", 150], "@typescript-eslint/explicit-module-boundary-types": "error" },
}, {
  // Node's types are global, but these files also run in browsers.
  ignores: ["sources/src/node/**"],
  rules: { "no-restricted-globals": ["error", "Buffer", "global", "process", "require", "setImmediate"] },
});
