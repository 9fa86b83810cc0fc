// Job queues on a healthy cluster. run.py runs it with each entry point.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { connect, entryPoint, eventually, kv, startWorker, urls } from "./cluster.js";

const { op } = kv;
const client = connect();
const NOW = { timeoutMs: 0 };
const HOUR_MS = 3_600_000;
const newQueue = (last = "mail") => client.queue(`${randomUUID()}/${last}`);
const baseOf = ({ name }) => name.replace(/[^/]*$/, "{$&}.queue/");
const isEmpty = async (queue) => (await client.count(baseOf(queue))) === 0;
const http = (method, path, more) => fetch(`${urls[0]}/v1/${path}`, { method, ...more });

async function all(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}

describe("queues", { concurrency: true }, () => {
  test("a job is added, taken, extended, given back and finished", async () => {
    const queue = newQueue("é ?#%+/..");
    const id = await queue.add(Uint8Array.of(255, 0), { contentType: "image/x" });
    await queue.add("later", { delayMs: HOUR_MS });
    const first = await queue.take({ holdMs: HOUR_MS });
    assert.deepEqual([first.id, first.valueBytes, first.contentType, first.attempt], [id, Uint8Array.of(255, 0), "image/x", 1]);
    assert.throws(() => first.value, /not UTF-8/);
    assert.equal(await queue.take(NOW), undefined);
    const { oldestAgeMs, ...counts } = await queue.status();
    assert.deepEqual([counts, typeof oldestAgeMs], [{ ready: 0, held: 1, delayed: 1, dead: 0, capped: false, paused: false }, "number"]);

    await first.extend();
    await first.giveBack(1);
    for (const late of [() => first.extend(), () => first.giveBack(), () => first.finish()]) await assert.rejects(late, kv.JobLost);
    const second = await queue.take();
    assert.deepEqual([second.id, second.contentType, second.attempt], [id, "image/x", 2]);
    await client.executeAtomically([op.finishJob(second.receipt)]);
    assert.equal(await client.count(baseOf(queue)), 1);
  });

  test("jobs and receipts pass between the library and plain HTTP", async () => {
    const queue = newQueue();
    const id = await queue.add("ours", { contentType: "text/x" });
    const taken = await http("POST", `take/${queue.name}`);
    assert.deepEqual([taken.headers.get("X-Job-Id"), taken.headers.get("Content-Type"), await taken.text()], [id, "text/x", "ours"]);
    await client.executeAtomically([op.finishJob(taken.headers.get("X-Receipt"))]);

    const added = await http("POST", `queues/${queue.name}?delay=1ms`, { body: new TextEncoder().encode("theirs") });
    const job = await queue.take();
    assert.deepEqual([job.id, job.value, job.contentType], [await added.text(), "theirs", undefined]);
    assert.equal((await http("DELETE", `receipts/${job.receipt}`)).status, 204);
    assert.ok(await isEmpty(queue));
  });

  test("a lone worker gets a client's jobs in order", async (t) => {
    const [queue, seen] = [newQueue(), []];
    const jobs = Array.from({ length: 30 }, (_, number) => String(number));
    for (const job of jobs.slice(0, 10)) await queue.add(job, { idempotencyKey: Number(job) % 2 ? randomUUID() : undefined });
    await client.execute(jobs.slice(10).map((job) => op.addJob(queue, job)));
    const { errors } = startWorker(t, queue, (job) => seen.push(job.value));
    await eventually(() => seen.length === jobs.length);
    assert.deepEqual([seen, errors], [jobs, []]);
  });

  test("an add that is resent with its idempotency key adds nothing, also after the job was finished", async () => {
    const [queue, other] = [newQueue(), connect()];
    const options = { idempotencyKey: randomUUID() };
    const id = await queue.add("job", options);
    assert.equal(await other.queue(queue.name).add("job", options), id);
    await (await queue.take()).finish();
    assert.equal(await other.queue(queue.name).add("job", options), id);
    const resent = await http("POST", `queues/${queue.name}`, { body: "job", headers: { "Idempotency-Key": options.idempotencyKey } });
    assert.deepEqual([resent.status, await resent.text()], [201, id]);
    await assert.rejects(queue.add("another job", options), kv.Reused);
    assert.equal(await queue.take(NOW), undefined);
  });

  test("equal jobs and writes are not merged if their idempotency key is null", async () => {
    const [queue, options] = [newQueue(), { idempotencyKey: new Headers().get("Idempotency-Key") }];
    for (let count = 0; count < 2; count++) await queue.add("same", options);
    for (let count = 0; count < 2; count++) await client.execute([op.increment(queue.name)], options);
    assert.deepEqual([(await queue.status()).ready, await client.get(queue.name)], [2, "2"]);
  });

  test("an atomic batch obeys a signal that its options inherit", async () => {
    const [key, options] = [randomUUID(), Object.create({ signal: AbortSignal.abort() })];
    await assert.rejects(client.executeAtomically([op.put(key, "v")], options), { name: "AbortError" });
    assert.equal(await client.get(key), undefined);
  });

  test("an add obeys the options that it inherits", async () => {
    const [queue, aborted] = [newQueue(), Object.create({ signal: AbortSignal.abort() })];
    await assert.rejects(queue.add("job", aborted), { name: "AbortError" });
    await assert.rejects(client.execute([op.addJob(queue, "job")], aborted), { name: "AbortError" });
    const once = Object.create({ idempotencyKey: randomUUID() });
    assert.equal(await queue.add("job", once), await queue.add("job", once));
    assert.equal((await queue.status()).ready, 1);
  });

  test("a batch that is resent with its idempotency key adds each job once", async () => {
    for (const method of ["execute", "executeAtomically"]) {
      const queue = newQueue();
      const batch = [op.addJob(queue, "same"), op.increment(`${queue.name}/orders`), op.addJob(queue.name, "same")];
      const options = { idempotencyKey: randomUUID() };
      const [first, second] = await Promise.all([client[method](batch, options), connect()[method](batch, options)]);
      assert.deepEqual(first, second);
      assert.deepEqual([(await queue.status()).ready, await client.get(`${queue.name}/orders`)], [2, "1"]);
      await client[method](batch);
      assert.equal((await queue.status()).ready, 4);
    }
  });

  test("the record of an idempotency key is named by SHA-256", async () => {
    const queue = newQueue();
    const jobs = Array.from({ length: 140 }, (_, size) => "é".repeat(size % 2) + "x".repeat(size));
    await client.executeAtomically(jobs.map((job) => op.addJob(queue, job)), { idempotencyKey: queue.name });
    const hashes = jobs.map((job, ordinal) => createHash("sha256").update(`${queue.name}\0${ordinal}\0${job}`).digest("hex").slice(0, 32));
    assert.deepEqual((await all(client.scan(`${baseOf(queue)}ids/`))).map(({ key }) => key.slice(-32)), hashes.sort());
  });

  test("a failed batch adds and finishes nothing, and names the caller's operation", async () => {
    const queue = newQueue();
    await queue.add("first");
    const job = await queue.take({ holdMs: HOUR_MS });
    const [key, failing] = [`${queue.name}/key`, op.check(`${queue.name}/missing`, kv.ifExists())];
    const batch = [op.get(key), op.addJob(queue, "second"), op.finishJob(job), op.put(key, "v")];
    await assert.rejects(client.executeAtomically([...batch, failing]), { name: "ConditionFailed", operation: 4 });
    await assert.rejects(job.finish([op.put(key, "v"), failing]), { name: "ConditionFailed", operation: 1 });
    await assert.rejects(client.execute(batch), /needs executeAtomically/);
    assert.equal((await queue.status()).ready, 0);
    const [before, id, finished, { created }] = await client.executeAtomically(batch);
    assert.deepEqual([before, id, finished, created], [undefined, (await queue.take()).id, undefined, true]);
    await assert.rejects(client.executeAtomically(batch), { name: "JobLost", operation: 2 });
  });

  test("a transaction with an ended receipt fails at once, and writes nothing", async () => {
    const [queue, next] = [newQueue(), newQueue()];
    await queue.add("job");
    const [late, newest] = [await queue.take({ holdMs: 100 }), await queue.take({ holdMs: HOUR_MS })];
    let runs = 0;
    const commit = (job) => client.transact(async (txn) => {
      runs++;
      txn.add(op.addJob(next, "next"));
      txn.put(queue.name, `${(await txn.get(queue.name)) ?? ""}x`);
      txn.add(op.finishJob(job));
    });
    await assert.rejects(commit(late), { name: "JobLost", code: "condition_failed", operation: 2, message: /receipt has ended/ });
    await commit(newest);
    assert.deepEqual([runs, await client.get(queue.name), await client.count(baseOf(next)), await isEmpty(queue)], [2, "x", 1, true]);
  });

  test("a job that throws is tried a few times and set aside, and the worker goes on", async (t) => {
    const [queue, seen] = [newQueue(), []];
    const id = await queue.add("bad", { contentType: "text/x" });
    await queue.add("good");
    const worker = startWorker(t, queue, ({ value, attempt }) => {
      seen.push(`${value} ${attempt}`);
      if (value === "bad") throw new Error("no such address");
    }, { tries: 3, retryDelayMs: ({ attempt }) => (attempt < 3 ? 10 : HOUR_MS) });
    await eventually(async () => (await queue.status()).dead === 1);
    await worker.stop();
    assert.deepEqual(seen.sort(), ["bad 1", "bad 2", "bad 3", "good 1"]);
    assert.deepEqual(worker.errors.map(({ error, job }) => [error.message, job.id]), Array(3).fill(["no such address", id]));
    const [{ error, diedAtMs, ...dead }] = await all(queue.dead());
    assert.deepEqual([dead, typeof diedAtMs], [{ id, value: "bad", contentType: "text/x", tries: 3 }, "number"]);
    assert.match(error, /^Error: no such address\n +at .*queue\.test\.js/);
    assert.deepEqual([await queue.revive(id), await queue.revive(id)], [true, false]);
    assert.deepEqual(await queue.take().then((job) => [job.id, job.attempt]), [id, 1]);
  });

  test("the pause after a failed try doubles, up to ten minutes", async (t) => {
    for (const [attempt, longestMs] of [[1, 1000], [4, 8000], [12, 600_000]]) {
      const queue = newQueue();
      await queue.add("job");
      for (let used = 1; used < attempt; used++) await (await queue.take({ tries: 20 })).giveBack();
      const delays = [];
      const noting = (url, init) => (delays.push(...url.matchAll(/delay=(\d+)ms/g)), fetch(url, init));
      const worker = startWorker(t, connect({ fetch: noting }).queue(queue.name), () => Promise.reject(new Error("no")), { tries: 20 });
      await eventually(() => delays.length > 0);
      await worker.stop();
      assert.ok(delays[0][1] >= 0.75 * longestMs && delays[0][1] <= longestMs, delays[0][0]);
    }
  });

  test("a delay that is a timestamp is refused", async () => {
    const [queue, delayMs] = [newQueue(), Date.now() + 60_000];
    await queue.add("job");
    const job = await queue.take();
    const calls = [() => queue.add("job", { delayMs }), async () => op.addJob(queue, "job", { delayMs }), () => job.giveBack(delayMs),
      () => job.snooze(delayMs), () => queue.work(assert.fail, { retryDelayMs: delayMs })];
    for (const call of calls) await assert.rejects(call, { name: "RangeError", message: /timestamp/ });
  });

  test("queues and their jobs are listed, paused and resumed", async () => {
    const folder = `${randomUUID()} é`;
    const [queue, deeper] = [client.queue(`${folder}/mail`), client.queue(`${folder}/old/mail`)];
    const values = Array.from({ length: 1100 }, (_, number) => String(number));
    await Promise.all([deeper.add(Uint8Array.of(255), { delayMs: HOUR_MS, contentType: "image/x" }), ...values.map((value) => queue.add(value))]);
    const taken = await queue.take({ holdMs: HOUR_MS });
    await queue.pause();
    assert.equal(await queue.take(NOW), undefined);
    assert.deepEqual((await all(queue.jobs())).map(({ value }) => value), values.slice(1));
    const [[held], [delayed]] = [await all(queue.jobs("held")), await all(deeper.jobs("delayed"))];
    assert.deepEqual([held.id, held.tries, held.worker.endsWith(`:${process.pid}`), held.holdLeftMs > 0], [taken.id, 1, true, true]);
    assert.deepEqual([delayed.valueBytes, delayed.contentType, delayed.dueAtMs > Date.now()], [Uint8Array.of(255), "image/x", true]);
    for (const given of [folder, `${folder}/`]) {
      const { queues, incomplete } = await client.queues(given);
      assert.deepEqual([queues.map(({ name, ready, delayed, paused }) => [name, ready, delayed, paused]), incomplete],
        [[[queue.name, 1099, 0, true], [deeper.name, 0, 1, false]], undefined]);
    }
    await queue.resume();
    assert.equal((await queue.take()).value, "1");
  });

  test("whatever a handler throws becomes its dead job's error", async (t) => {
    const queue = newQueue();
    const cyclic = new kv.PermanentError("loop");
    const thrown = [null, "text \ud800", { status: 550 }, { big: 1n }, new TypeError("outer", { cause: new RangeError("inner") }), (cyclic.cause = cyclic)];
    await Promise.all(thrown.map((_, index) => queue.add(String(index))));
    startWorker(t, queue, ({ value }) => Promise.reject(thrown[value]), { tries: 1 });
    await eventually(async () => (await queue.status()).dead === thrown.length);
    assert.deepEqual((await all(queue.dead())).sort((a, b) => a.value - b.value).map(({ error }) => error.split("\n    at ")[0]), ["null", "text \ufffd",
      '{"status":550}', "[object Object]", "TypeError: outer\nCaused by: RangeError: inner", Array(5).fill("PermanentError: loop").join("\nCaused by: ")]);
  });

  test("a step that the handler does not await still settles its job", async (t) => {
    const queue = newQueue();
    await Promise.all([queue.add("finish"), queue.add("snooze")]);
    const steps = [];
    const worker = startWorker(t, queue, (job) => void steps.push(job.value === "snooze" ? job.snooze(HOUR_MS) : job.finish([op.increment(queue.name)])));
    await eventually(() => steps.length === 2);
    await Promise.all([...steps, worker.stop()]);
    assert.deepEqual([worker.errors, await client.get(queue.name), (await queue.status()).delayed], [[], "1", 1]);
  });

  test("a retryDelayMs that fails is reported, and the job gets the default pause", async (t) => {
    const [queue, attempts] = [newQueue(), []];
    await queue.add("job");
    const { errors } = startWorker(t, queue, ({ attempt }) => assert.equal(attempts.push(attempt), 2), { holdMs: HOUR_MS, retryDelayMs: () => NaN });
    await eventually(() => isEmpty(queue));
    assert.deepEqual([attempts, errors.map(({ error }) => error.name)], [[1, 2], ["AssertionError", "RangeError"]]);
  });

  test("dead jobs are listed, revived and dropped, in any number", async () => {
    const queue = newQueue();
    const ids = Array.from({ length: 1100 }, (_, number) => String(number).padStart(24, "0"));
    const bury = () => client.executeAtomically(ids.map((id) => op.put(`${baseOf(queue)}dead/${"1".repeat(16)}-${id}`, "job")));
    await bury();
    assert.deepEqual((await all(queue.dead())).map(({ id }) => id), ids);
    assert.deepEqual([await queue.dropDead(ids[1099]), await queue.dropDead(ids[1099]), await queue.dropAllDead()], [true, false, 1099]);
    await bury();
    assert.deepEqual([await queue.reviveAll(), (await queue.status()).ready, await queue.reviveAll()], [1100, 1100, 0]);
  });

  test("a waiting take gets a job when it is due, and a crashed worker's job comes before the backlog", async (t) => {
    const [queue, seen] = [newQueue(), []];
    const waiting = queue.take({ holdMs: 100 });
    await queue.add("delayed", { delayMs: 300 });
    assert.equal((await waiting).value, "delayed");
    await client.execute(Array.from({ length: 20 }, () => op.addJob(queue, "backlog")));
    await eventually(async () => (await client.count(`${baseOf(queue)}holds/`)) === 0);
    await queue.add("delayed for the worker", { delayMs: 300 });
    startWorker(t, queue, ({ value, attempt }) => seen.push(`${value} ${attempt}`));
    await eventually(() => isEmpty(queue));
    assert.deepEqual([seen[0], seen.at(-1), seen.length], ["delayed 2", "delayed for the worker 1", 22]);
  });

  test("a handler learns that its job is lost", async (t) => {
    const queue = newQueue();
    await queue.add("job");
    const { errors } = startWorker(t, queue, async (job) => {
      const lost = once(job.signal, "abort");
      await http("DELETE", `receipts/${job.receipt}`);
      await lost;
      job.signal.throwIfAborted();
    }, { holdMs: 300 });
    await eventually(() => errors.length > 0);
    assert.deepEqual(errors.map(({ error }) => error.name), ["JobLost"]);
  });

  test("a lost job does not keep the others from being finished", async (t) => {
    const [queue, running] = [newQueue(), []];
    await client.execute(Array.from({ length: 6 }, () => op.addJob(queue, "job")));
    let release;
    const released = new Promise((resolve) => (release = resolve));
    const worker = startWorker(t, queue, (job) => (running.push(job), released), { concurrency: 6, holdMs: HOUR_MS });
    await eventually(() => running.length === 6);
    await http("POST", `receipts/${running[3].receipt}?delay=1h`);
    release();
    await worker.stop();
    assert.deepEqual(worker.errors.map(({ error, job }) => [error.name, job.id]), [["JobLost", running[3].id]]);
    assert.deepEqual(await queue.status().then(({ ready, held, delayed }) => [ready, held, delayed]), [0, 0, 1]);
  });

  test("a handler's own finish is no loss, even if an extension overtakes its reply", async (t) => {
    const queue = newQueue();
    await queue.add("job");
    let isRefused = false;
    const overtaking = async (url, init) => {
      const response = await fetch(url, init);
      isRefused ||= response.status === 412;
      if (url.endsWith("/v1/batch")) await eventually(() => isRefused).then(() => sleep(50));
      return response;
    };
    const slow = connect({ fetch: overtaking });
    let signal;
    const worker = startWorker(t, slow.queue(queue.name), async (job) => {
      await slow.transact((txn) => txn.add(op.finishJob(job)), { signal: job.signal });
      signal = job.signal;
    }, { holdMs: 600 });
    await eventually(() => signal ?? worker.errors.length);
    await worker.stop();
    assert.deepEqual([worker.errors, signal.aborted], [[], false]);
  });

  test("a lost reply repeats no add, and fails no give back or finish", async () => {
    const queue = newQueue();
    const seen = new Set();
    const losing = async (url, init) => {
      const response = await fetch(url, init);
      const request = `${url.replace(/.*\/v1\//, "")} ${init.body}`;
      if (!/\/v1\/(batch|receipts)/.test(url) || seen.has(request)) return response;
      seen.add(request);
      throw new TypeError("fetch failed");
    };
    const lossy = connect({ fetch: losing, exactlyOnce: false }).queue(queue.name);
    await lossy.add("job");
    await (await lossy.take()).giveBack();
    await (await lossy.take()).finish();
    assert.deepEqual([seen.size, await isEmpty(queue)], [3, true]);
  });

  test("a take is closed before it is sent again", async () => {
    const signals = [];
    let mostOpen = 0;
    const silent = (_, { signal }) => {
      signals.push(signal);
      mostOpen = Math.max(mostOpen, signals.filter(({ aborted }) => !aborted).length);
      return once(signal, "abort").then(() => Promise.reject(signal.reason));
    };
    const queue = connect({ fetch: (url, init) => (url.includes("/take/") ? silent : fetch)(url, init), timeoutMs: 400 }).queue("silent");
    // On a busy machine, a call may have no time for a second attempt.
    while (signals.length < 2) {
      signals.length = 0;
      await assert.rejects(queue.take(NOW), kv.Unavailable);
    }
    assert.deepEqual([mostOpen, signals.every(({ aborted }) => aborted)], [1, true]);
  });

  test("a stop lets the running handler end, takes nothing more, and lets the process exit", async () => {
    const queue = newQueue();
    await queue.add("running");
    const program = `
      import { setTimeout as sleep } from "node:timers/promises";
      import { Client } from "${entryPoint}";
      const [queue, stop] = [new Client({ nodes: ${JSON.stringify(urls)}, timeoutMs: 60_000 }).queue("${queue.name}"), new AbortController()];
      await queue.work(async (job) => {
        stop.abort();
        await sleep(1000);
        await queue.add("after the stop");
        console.log(job.value);
      }, { concurrency: 5, holdMs: ${HOUR_MS}, signal: stop.signal });`;
    const { stdout, stderr } = await promisify(execFile)("node", ["--no-warnings", "--input-type=module", "--eval", program]);
    assert.deepEqual([stdout, stderr], ["running\n", ""]);
    assert.deepEqual(await queue.take(NOW).then((job) => [job.value, job.attempt]), ["after the stop", 1]);
    assert.equal((await queue.status()).held, 1);
  });

  test("bad names, sizes and options are refused", async () => {
    for (const name of ["", "a/", "{a}", "a}b", "a\nb", "a\x7f", "é".repeat(201), "\ud800", ".", "..", 7, undefined]) {
      assert.throws(() => client.queue(name), TypeError, String(name));
    }
    assert.throws(() => op.addJob("a/", "job"), /end with a slash/);
    for (const receipt of ["", "a.b", {}, undefined]) assert.throws(() => op.finishJob(receipt), /expected a job or its receipt/);
    const queue = client.queue(randomUUID().padEnd(400, "x"));
    await assert.rejects(queue.add("é".repeat((1 << 19) + 1)), { name: "TooLarge", message: /at most 1 MiB/ });
    await assert.rejects(queue.add({ to: "ada" }), /must be a string or a Uint8Array/);
    await assert.rejects(queue.add("job", { delay: 5 }), /unknown option "delay"/);
    for (const delayMs of [-1, NaN, Infinity, "5"]) await assert.rejects(queue.add("job", { delayMs }), RangeError);
    for (const options of [{ holdMs: 99 }, { holdMs: 25 * HOUR_MS }, { tries: 0 }, { tries: 1.5 }]) {
      await assert.rejects(queue.take(options), RangeError);
      await assert.rejects(queue.work(() => undefined, options), RangeError);
    }
    for (const options of [{ concurrency: 0 }, { retryDelayMs: -1 }, { timeLimitMs: 0 }, { timeLimitMs: 2 ** 31 }, { gracePeriodMs: "5s" }]) {
      await assert.rejects(queue.work(() => undefined, options), RangeError);
    }
    await assert.rejects(queue.jobs("dead").next(), /dead\(\) lists the dead jobs/);
    await assert.rejects(client.queues({ timeoutMs: 1 }), /takes a folder/);
    await assert.rejects(queue.work({ concurrency: 2 }), TypeError);
    await assert.rejects(queue.dropDead(undefined), /expected a job's id/);

    for (const job of ["", "\0".repeat(1 << 20)]) {
      await queue.add(job, { idempotencyKey: randomUUID() });
      assert.ok((await queue.take()).value === job);
    }
    await queue.add("job", { delayMs: 18_262 * 24 * HOUR_MS });
    assert.equal((await queue.status()).delayed, 1);
  });
});

// After the others, which would delay its extensions.
test("a job that outlasts its hold runs once", async (t) => {
  const [queue, attempts] = [newQueue(), []];
  await queue.add("slow");
  const { errors } = startWorker(t, queue, (job) => (attempts.push(job.attempt), sleep(5000)), { concurrency: 2, holdMs: 2000 });
  await eventually(() => isEmpty(queue));
  assert.deepEqual([attempts, errors], [[1], []]);
});

const compute = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test("after a handler has blocked the event loop, the holds are extended before the next one starts", async (t) => {
  const queue = newQueue();
  let events = "";
  await Promise.all(Array.from({ length: 3 }, () => queue.add("job")));
  const noting = (url, init) => ((events += url.includes("/receipts/") ? "e" : ""), fetch(url, init));
  startWorker(t, connect({ fetch: noting }).queue(queue.name), async () => {
    for (let count = 0; count < 10; count++) await undefined;
    compute(400);
    events += "H";
  }, { concurrency: 3, holdMs: 3000 });
  await eventually(() => isEmpty(queue));
  assert.match(events, /^e*He+He+He*$/);
});

test("a lone worker does not take its own jobs, although their handlers block it for longer than the hold", async (t) => {
  const [queue, attempts] = [newQueue(), []];
  await Promise.all(Array.from({ length: 3 }, () => queue.add("job")));
  let gate;
  const { errors } = startWorker(t, queue, async ({ attempt }) => {
    await (gate ??= sleep(100));
    if (attempts.push(attempt) <= 3) compute(700);
  }, { concurrency: 10, holdMs: 1200 });
  await eventually(() => isEmpty(queue));
  assert.deepEqual([attempts, errors], [[1, 1, 1], []]);
});

test("a handler that computes beyond its time limit has failed", async (t) => {
  const queue = newQueue();
  await queue.add("job");
  const { errors } = startWorker(t, queue, () => compute(50), { timeLimitMs: 10, tries: 1 });
  await eventually(async () => (await queue.status()).dead === 1);
  assert.deepEqual(errors.map(({ error }) => error.name), ["TimeLimitExceeded"]);
});

test("a worker takes no job while its extensions fail, because that could be its own", async (t) => {
  const [queue, attempts] = [newQueue(), []];
  let blocked = /^$/;
  const blocking = (url, init) => (blocked.test(url) ? Promise.reject(new TypeError("fetch failed")) : fetch(url, init));
  await queue.add("job");
  let release;
  const released = new Promise((resolve) => (release = resolve));
  // The outage begins before the second take. Takes then work again before extensions do.
  startWorker(t, connect({ nodes: urls[0], fetch: blocking }).queue(queue.name), (job) => {
    if (attempts.push(job.attempt) === 1) blocked = /./;
    return released;
  }, { concurrency: 2, holdMs: 1000 });
  await eventually(async () => attempts.length > 0 && (await queue.status()).ready === 1);
  await sleep(300);
  blocked = /receipts/;
  await sleep(500);
  blocked = /^$/;
  release();
  await queue.add("next");
  await eventually(() => isEmpty(queue));
  assert.deepEqual(attempts, [1, 1]);
});

const noRoute = async () => new Response("404 page not found", { status: 404 });

test("a proxy that blocks the routes of queues is named", async () => {
  const blocking = (url, init) => (/\/v1\/(take|queues|dead)\//.test(url) ? noRoute : fetch)(url, init);
  const queue = connect({ fetch: blocking }).queue("blocked");
  const calls = [queue.take(), queue.status(), queue.dead().next(), queue.revive("0".repeat(24)),
    queue.work(assert.fail, { onError: () => undefined })];
  await Promise.all(calls.map((call) => assert.rejects(call, { name: "BadRequest", message: /does not serve job queues/ })));
});

test("a worker outlasts a proxy that answers 404 while it has no backend", async () => {
  let [takes, seen] = [0, 0];
  const proxy = (url, init) => (url.includes("/take/") && ++takes > 1 && takes < 12 ? noRoute : fetch)(url, init);
  const queue = connect({ nodes: urls[0], fetch: proxy }).queue(randomUUID());
  await queue.add("first");
  await queue.add("second");
  const stop = new AbortController();
  await queue.work(() => ++seen === 2 && stop.abort(), { signal: stop.signal, onError: () => undefined });
  assert.equal(seen, 2);
});
