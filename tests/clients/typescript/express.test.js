// The session store, alone and in an Express application. The last test kills a node.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import { test } from "node:test";
import { promisify } from "node:util";
import { SessionStore } from "distrikv/express-session";
import { connect, eventually, kv, nodes, urls } from "./cluster.js";

const client = connect();
const HOUR_MS = 3_600_000;
const sessionFor = (ms, user = "ada") => ({ user, cookie: { expires: ms && new Date(Date.now() + ms) } });
const hoursLeft = async (key) => Math.round((await client.getEntry(key)).ttlMs / HOUR_MS);

/** A store whose methods return promises. */
function storeOf(options, given = client) {
  const store = new SessionStore(given, options);
  return new Proxy({}, { get: (_, method) => promisify(store[method]).bind(store) });
}

test("a session expires with its cookie, or after ttlMs", async () => {
  const store = storeOf();
  await store.set("cookie", sessionFor(2 * HOUR_MS));
  await store.set("default", sessionFor(null));
  await store.set("forever", sessionFor(1e13));
  await store.set("year 2100", sessionFor(73 * 365 * 24 * HOUR_MS));
  await storeOf({ ttlMs: HOUR_MS }).set("option", sessionFor(null));
  assert.deepEqual(await Promise.all(["cookie", "default", "option"].map((id) => hoursLeft(`express-session/${id}`))), [2, 24, 1]);
  await store.set("cookie", sessionFor(-1));
  assert.equal(await store.get("cookie"), null);
});

test("touch changes only the expiry, and never revives a session", async () => {
  const store = storeOf({ prefix: "touch/" });
  await store.set("a", sessionFor(HOUR_MS));
  await store.touch("a", sessionFor(5 * HOUR_MS, "stale"));
  await store.set("a", await store.get("a"));
  assert.deepEqual([(await store.get("a")).user, await hoursLeft("touch/a")], ["ada", 5]);
  await store.destroy("a");
  await store.set("b", sessionFor(50));
  await eventually(async () => (await store.get("b")) === null);
  for (const id of ["a", "b"]) await store.touch(id, sessionFor(HOUR_MS));
  assert.equal(await store.length(), 0);
});

test("a session that was loaded or saved is not saved again after its end, but a copy is", async () => {
  const store = storeOf({ prefix: "ended/" });
  const saved = { ...sessionFor(HOUR_MS), id: "a" };
  await store.set("a", saved);
  const stale = [saved, await store.get("a"), ...await store.all()];
  await store.destroy("a");
  for (const session of stale) await store.set("a", session);
  assert.equal(await store.length(), 0);
  await store.set("a", { ...saved });
  await store.set("b", saved);
  assert.equal(await store.length(), 2);
});

test("with disableTouch, a session ends with its first cookie", async () => {
  const store = storeOf({ prefix: "untouched/", disableTouch: true });
  await store.set("a", sessionFor(HOUR_MS));
  await store.touch("a", sessionFor(5 * HOUR_MS));
  assert.equal(await hoursLeft("untouched/a"), 1);
});

test("all, length and clear see only the store's prefix", async () => {
  const store = storeOf();
  await client.put("express-sessions", "of another application");
  await store.clear();
  await store.set("a", sessionFor(null));
  assert.deepEqual([await store.all(), await store.length()], [[{ ...sessionFor(null), id: "a" }], 1]);
  assert.equal(await client.get("express-sessions"), "of another application");
});

test("an outage is an error and not a logout, and bad arguments are refused", async () => {
  const offline = connect({ nodes: urls[0].replace(/\d+:8080/, "99:8080"), timeoutMs: 50 });
  new SessionStore(offline).destroy("without a callback");
  await assert.rejects(storeOf({}, offline).get("a"), kv.Unavailable);
  await assert.rejects(storeOf().set("a", sessionFor(null, 1n)), TypeError);
  assert.throws(() => new SessionStore({ client }), /must be a Client/);
  assert.throws(() => storeOf({ prefix: "" }), /not empty/);
  assert.throws(() => storeOf({ ttl: 60 }), /unknown option "ttl"/);
});

async function startApplication(t) {
  const child = fork("express_app.cjs", urls);
  t.after(() => child.kill());
  const [port] = await once(child, "message");
  async function visit(method, path, cookie = "") {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers: { cookie } });
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return { text, cookie: response.headers.get("Set-Cookie")?.split(";")[0] };
  }
  /** Returns a function that lets the request end. */
  async function beginSlowVisit(cookie) {
    const request = http.request(`http://127.0.0.1:${port}/slow`, { method: "POST", headers: { cookie } });
    request.flushHeaders();
    const [response] = await once(request, "response");
    return () => once(request.end() && response.resume(), "end");
  }
  return { child, visit, beginSlowVisit };
}

test("a slow request that changes its session does not undo a logout or a new login", async (t) => {
  const app = await startApplication(t);
  for (const [method, path, user] of [["POST", "/logout", "nobody"], ["POST", "/login/bob", "nobody"], ["GET", "/me", "ada"]]) {
    await storeOf().clear();
    const { cookie } = await app.visit("POST", "/login/ada");
    const finish = await app.beginSlowVisit(cookie);
    await app.visit(method, path, cookie);
    await finish();
    assert.equal((await app.visit("GET", "/me", cookie)).text, user);
    assert.equal((await storeOf().all()).some(({ visits }) => visits), user === "ada");
  }
});

test("every login outlives kill -9 of a node and of the application", async (t) => {
  let app = await startApplication(t);
  const cookies = new Map();
  await Promise.all([..."abcdef"].map(async (name) => {
    for (let number = 0; number < 10; number++) {
      const user = name + number;
      cookies.set(user, (await app.visit("POST", `/login/${user}`)).cookie);
      if (cookies.size === 25) process.kill(nodes[0].pid, "SIGKILL");
      assert.equal((await app.visit("GET", "/me", cookies.get(user))).text, user);
    }
  }));
  app.child.kill("SIGKILL");
  app = await startApplication(t);
  await Promise.all([...cookies].map(async ([user, cookie]) => assert.equal((await app.visit("GET", "/me", cookie)).text, user)));
  await app.visit("POST", "/logout", cookies.get("a0"));
  assert.equal((await app.visit("GET", "/me", cookies.get("a0"))).text, "nobody");
});
