"""The TypeScript client in Chromium, on a page of another origin than the nodes."""

import functools
import http.server
import threading

import typescript_door
from browser import Browser
from system_test import RING, SystemTest

SCRIPT = """
const [nodes, token, done] = arguments;
(async () => {
  const kv = await import("/dist/index.js");
  const client = new kv.Client({nodes, token, timeoutMs: 60000});
  const seen = {};
  const watch = client.watch(["a/", "b/"]);
  await watch.next();
  const {version} = await client.put("a/..", new Uint8Array([0, 255]));
  const event = (await watch.next()).value;
  await watch.return();
  seen.event = [event.kind, event.key, [...event.valueBytes], event.version === version];
  seen.counter = String((await client.increment("..", 2n ** 62n + 1n)).value);
  const session = new kv.Session();
  await client.put("large", "x".repeat(2 << 20), {session, condition: kv.ifMissing(), contentType: "text/x"});
  seen.large = [(await client.get("large", {session, fromReplica: true})).length, String(session) !== "new"];
  seen.unchanged = (await client.wait("a/..", version, {timeoutMs: 1})).version === version;
  seen.leader = await client.withLock("leader", async lock => {
    await client.transact(txn => { txn.add(lock.check()); txn.put("b/1", "fenced"); });
    const entry = await client.wait("leader");
    return [entry.value, entry.ttlMs, entry.version === lock.token, typeof entry.lease];
  }, {value: "page", ttlMs: 60000});
  seen.prefix = (await client.waitPrefix("b/")).entries.map(entry => entry.value);
  seen.deleted = await client.deleteAll("b/");
  seen.refusal = await new kv.Client({nodes, token: "wrong", timeoutMs: 60000}).get("a").catch(error => error.name);
  return seen;
})().then(done, error => done(String(error.stack)));
"""


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


class TypeScriptPage(SystemTest):
    def test_a_page_uses_a_secure_cluster_with_a_dead_node_in_its_list(self) -> None:
        server = self.enterContext(
            http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Files, directory=typescript_door.compiled())))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        origin = f"http://127.0.0.1:{server.server_port}"
        cluster = self.cluster(RING, start=False, secure=True)
        cluster.options = ["--allow-origin", origin]
        cluster.start(*cluster.first_nodes)
        cluster.wait_ready(*cluster.first_nodes)
        nodes = [f"https://{host}:8080" for host in (*cluster.hosts.values(), f"{cluster.network}99")]
        with Browser() as browser:
            browser.open(origin)
            seen = browser.run(SCRIPT, nodes, (cluster.credentials_folder / "admin.token").read_text().strip())
        self.assertEqual(seen, {"event": ["put", "a/..", [0, 255], True], "counter": str(2**62 + 1), "large": [2 << 20, True],
                                "unchanged": True, "leader": ["page", 60000, True, "string"], "prefix": ["fenced"], "deleted": 1,
                                "refusal": "Unauthenticated"})
