"""Both entry points of the TypeScript client send a large value over a slow link only once."""

import base64
import random
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from nodes import PATIENCE_S, ROOT
from slow_link import HTTP_PORT, SlowLink
from system_test import SystemTest

sys.path.append(str(ROOT / "tests/conformance"))

import typescript_door  # noqa: E402

CALLS = ("put", "batch", "get", "gets", "wait", "scan", "initial", "watch")
PROGRAM = """
const [module, name, timeoutMs, directUrl, ...links] = process.argv.slice(1);
const { Client, op } = await import(module);
const direct = new Client({ nodes: directUrl, timeoutMs: 120_000 });
const value = await direct.get("large");
async function firstPut(watch, onOpen) {
  for await (const event of watch) {
    if (event.kind === "put") return event.value;
    if (event.kind === "open") await onOpen?.();
  }
}
const calls = {
  put: (client, key) => client.put(key, value).then(() => direct.get(key)),
  batch: (client, key) => client.executeAtomically([op.put(key, value)]).then(() => direct.get(key)),
  get: (client) => client.get("large"),
  gets: async (client) => (await Promise.all([client.get("none"), client.get("large")]))[1],
  wait: async (client) => (await client.wait("large")).value,
  scan: async (client) => (await client.scan("large").next()).value.value,
  initial: (client) => firstPut(client.watch("large", { initial: true })),
  watch: (client, key) => firstPut(client.watch(key), () => direct.put(key, value)),
};
await Promise.all(links.map((link) => link.split("=")).map(async ([call, nodes]) => {
  const result = await calls[call](new Client({ nodes, timeoutMs: Number(timeoutMs) }), `${name}/${call}`).catch(String);
  if (result !== value) console.log(call, result?.slice(0, 200));
}));
"""


@unittest.skipIf(typescript_door.ABSENCE, "it needs Node and npm")
class TypeScriptSlowLink(SystemTest):
    # The value takes longer than the timeout.
    VALUE_BYTES, MBIT_PER_S, TIMEOUT_MS = 3 << 19, 1, 10_000

    def test_each_call_carries_the_value_once(self) -> None:
        """All calls run at once, each over a link of its own."""
        with ThreadPoolExecutor() as pool:
            typescript_door.compiled()
            list(pool.map(self.check_entry_point, typescript_door.MODULES))

    def check_entry_point(self, name: str) -> None:
        cluster = self.cluster({"s": ["a"]}, ["a"])
        host = cluster.hosts["a"]
        self.assertEqual(cluster.http("a", "PUT", "/v1/kv/large", base64.b64encode(random.randbytes(self.VALUE_BYTES * 3 // 4))).status, 201)
        links = {call: self.enterContext(SlowLink(self.MBIT_PER_S)) for call in CALLS}
        arguments = [str(typescript_door.module(name)), name, str(self.TIMEOUT_MS), f"http://{host}:{HTTP_PORT}"]
        for port, (call, link) in enumerate(links.items(), HTTP_PORT + 1):
            link.forward((host, port), (host, HTTP_PORT))
            arguments.append(f"{call}=http://{host}:{port}")
        done = subprocess.run(["node", "--input-type=module", "--eval", PROGRAM, *arguments], capture_output=True, text=True,
                              timeout=3 * PATIENCE_S, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, ""), f"{name}: {done.stderr}")
        for call, link in links.items():
            self.assertLess(link.to_nodes.bytes + link.from_nodes.bytes, 1.1 * self.VALUE_BYTES, f"{name}: {call}")
