"""Looking at queues and acting on them, on real nodes: the lists, the pause, dead jobs, the metrics and their alerts."""

import concurrent.futures
import json
import re
import socket
import subprocess
import time
import urllib.parse

from nodes import eventually
from prometheus import Prometheus
from system_test import SystemTest

ONE_NODE = {"s": ["a"]}, ["a"]
MIB = 1 << 20


def base(queue):
    folder, slash, last = queue.rpartition("/")
    return f"{folder}{slash}{{{last}}}.queue/"


def job_name(number, time_us=1_700_000_000_000_000):
    return f"{time_us + number}-{number:024x}"


class ListsTest(SystemTest):
    def send(self, status, method, target, body=None, headers=None):
        reply = self.nodes.http("a", method, target, body, headers)
        self.assertEqual(reply.status, status, f"{method} {target[:100]}: {reply.body[:300]}")
        return reply

    def get(self, target, headers=None):
        return self.send(200, "GET", target, headers=headers).json()

    def put(self, records):
        puts = [{"op": "put", "key": key, "value": value} for key, value in records.items()]
        for start in range(0, len(puts), 2000):
            results = self.send(200, "POST", "/v1/batch", json.dumps({"operations": puts[start:start + 2000]}).encode()).json()["results"]
            self.assertLessEqual({result["status"] for result in results}, {200, 201})

    def add(self, queue, job=b"job", query="", headers=None):
        return self.send(201, "POST", f"/v1/queues/{urllib.parse.quote(queue)}?{query}", job, headers).body.decode()

    def take(self, queue, headers=None):
        return self.send(200, "POST", f"/v1/take/{queue}?hold=1h", headers=headers).headers["X-Receipt"]

    def names(self, folder="", headers=None):
        answer = self.get(f"/v1/queues/{folder}", headers)
        self.assertNotIn("incomplete", answer)
        return [queue["name"] for queue in answer["queues"]]

    def pages(self, target, method="GET"):
        pages = [self.send(200, method, target).json()]
        while "cursor" in pages[-1]:
            pages.append(self.send(200, method, f"{target}&cursor={pages[-1]['cursor']}").json())
        return pages

    def ids(self, target):
        return [item["id"] for page in self.pages(target) for item in page["items"]]

    def keys(self, prefix):
        return [item["key"].removeprefix(prefix) for page in self.pages(f"/v1/kv?keys_only&limit=1000&prefix={urllib.parse.quote(prefix)}")
                for item in page["items"]]

    def metrics(self, query="", headers=None):
        page = self.send(200, "GET", f"/metrics/queues?{query}", headers=headers).body.decode()
        return {name.removeprefix("distrikv_queue_"): float(value) for name, value in re.findall(r"(?m)^([^#\n].*) (\S+)$", page)}


class OpenCluster(ListsTest):
    def test_lists_and_actions(self):
        self.nodes = self.cluster()
        for check in (self.check_folders, self.check_queues_among_many_keys, self.check_jobs, self.check_a_long_queue, self.check_previews,
                      self.check_large_dead_jobs, self.check_dead_jobs, self.check_that_a_revival_ends, self.check_that_a_list_ends, self.check_the_pause,
                      self.check_metrics, self.check_an_emptied_queue, self.check_retries, self.check_bad_input):
            with self.subTest(check.__name__):
                check()

    def check_folders(self):
        self.assertEqual(self.get("/v1/queues/"), {"queues": []})
        queues = ["/odd", "mail", "shop/a", "shop/a-b", "shop/a/b/c", "shop/é", "shopping/a"]
        for queue in queues:
            self.add(queue)
        self.put(dict.fromkeys(["shop/{}.queue/x", "shop/{a/b}.queue/x", "shop/x{y}.queue/x", "shop/{t}/{u}.queue/x", "shop/{v}.queue", "}.queue/"], ""))
        self.assertEqual(self.names(), queues)
        self.assertEqual(self.names("shop/"), queues[2:6])
        [listed] = self.get("/v1/queues/shop/a/")["queues"]
        self.assertGreaterEqual(listed.pop("oldest_age_ms"), 0)
        self.assertEqual(listed, {"name": "shop/a/b/c", "ready": 1, "held": 0, "delayed": 0, "dead": 0})

    def check_queues_among_many_keys(self):
        folders = [f"many/{number}/" for number in range(2500)]
        queues = sorted([f"{folder}q" for folder in folders[::7]] + [f"many/q{number}" for number in range(1100)])
        self.put({f"{folder}{key}": "" for folder in folders for key in ("a", "~")} | {f"{base(queue)}paused": "" for queue in queues})
        self.assertEqual(self.names("many/"), queues)

    def check_jobs(self):
        due = job_name(1)
        self.put({f"{base('jobs')}later/{due}": "due", f"{base('jobs')}later/z": "no job"})
        ids = [self.add("jobs", job, headers={"Content-Type": "a/b"}) for job in (b"\xff", b"1", b"2")]
        later, sooner = (self.add("jobs", query=f"delay={delay}") for delay in ("2h", "1h"))
        self.assertEqual(self.ids("/v1/jobs/jobs?limit=1"), [due[17:], *ids])
        self.assertEqual(self.ids("/v1/jobs/jobs?state=delayed&limit=1"), [sooner, later])
        self.assertEqual(self.get("/v1/jobs/jobs?state=held"), {"items": []})
        self.take("jobs", {"X-Worker": "web-1:7"})
        self.take("jobs")
        first, second = self.get("/v1/jobs/jobs?state=held")["items"]
        self.assertTrue(0 < first.pop("hold_left_ms") <= 3_600_000)
        self.assertEqual(first, {"id": due[17:], "value": "due", "size": 3, "due_at_ms": 1_700_000_000_000, "tries": 1, "worker": "web-1:7"})
        self.assertEqual([second.get(field) for field in ("id", "value_b64", "content_type", "worker")], [ids[0], "/w==", "a/b", None])
        self.assertEqual([(job["id"], job["tries"]) for job in self.get("/v1/jobs/jobs")["items"]], [(ids[1], 0), (ids[2], 0)])

    def check_a_long_queue(self):
        names = [job_name(number) for number in range(3000)]
        held = names[:1200] + names[-2:]
        self.put({f"{base('long')}{'ready' if number % 5 else 'later'}/{name}": "" for number, name in enumerate(names)}
                 | {f"{base('long')}holds/{name}": "" for name in held} | {f"{base('long')}paused": ""})
        self.assertEqual(self.ids("/v1/jobs/long?limit=700"), [name[17:] for name in names[1200:-2]])
        self.assertEqual(self.ids("/v1/jobs/long?limit=700&state=held"), [name[17:] for name in held])
        counts = self.get("/v1/queues/long")
        self.assertEqual([counts[field] for field in ("ready", "held", "paused")], [1798, 1202, True])

    def check_previews(self):
        ids = [self.add("large", "é".encode() * (MIB // 2)) for _ in range(3)]
        self.assertEqual([[job["id"] for job in page["items"]] for page in self.pages("/v1/jobs/large?")], [[one] for one in ids])
        for preview, value in (5, "éé"), (0, ""):
            jobs = [job for page in self.pages(f"/v1/jobs/large?preview={preview}") for job in page["items"]]
            self.assertEqual([(job["value"], job["size"]) for job in jobs], [(value, MIB)] * 3)

    def check_large_dead_jobs(self) -> None:
        """A page ends at its size in either order, and the next one begins with the first job that it has left."""
        names = [job_name(number) for number in range(3)]
        self.put({f"{base('heavy')}dead/{name}": "v" * MIB for name in names})
        for query, order in ("", names), ("reverse=true", names[::-1]):
            pages = self.pages(f"/v1/dead/heavy?{query}")
            self.assertEqual([[job["id"] for job in page["items"]] for page in pages], [[name[17:]] for name in order])

    def check_dead_jobs(self):
        for method, field in ("POST", "revived"), ("DELETE", "deleted"):
            queue, (old, new, orphan) = f"dead/{field}", map(job_name, range(3))
            self.put({base(queue) + key: value for key, value in {
                f"dead/{old}": "old", f"dead/{new}": "new", f"errors/{new}": "1700000000123456 25 no <b>\n", f"errors/{orphan}": "1 1 x",
                "errors/notes": ""}.items()})
            self.assertEqual(self.get(f"/v1/dead/{queue}?preview=1")["items"], [
                {"id": old[17:], "value": "o", "size": 3},
                {"id": new[17:], "value": "n", "size": 3, "error": "no <b>\n", "tries": 25, "died_at_ms": 1_700_000_000_123}])
            self.assertEqual(self.send(200, method, f"/v1/dead/{queue}").json(), {field: 2})
            self.assertEqual(self.keys(f"{base(queue)}errors/"), ["notes"])

    def check_that_a_revival_ends(self):
        """Its cursor says where it began. The job that died after that stays dead, with its error."""
        first, last, again = map(job_name, range(3))
        self.put({f"{base('again')}{key}": "1 1 x" for key in (f"dead/{first}", f"dead/{last}", f"dead/{again}", f"errors/{again}", "dead/z")})
        cursor = f"{first}\0\0{last}".encode().hex()
        self.assertEqual(self.send(200, "POST", f"/v1/dead/again?cursor={cursor}").json(), {"revived": 1})
        self.assertEqual([(job["id"], job.get("error")) for job in self.get("/v1/dead/again")["items"]], [(first[17:], None), (again[17:], "x")])

    def check_that_a_list_ends(self) -> None:
        """Each listed job moves to the list's end. The last job is from a clock that is far ahead, so no name can be the bound."""
        for state, folder, step in ("dead", "dead", "dead=true"), ("ready", "ready", "delay=0s"), ("held", "ready", "hold=1h"), ("delayed", "later", "delay=1h"):
            queue = f"ends/{state}"
            target = f"/v1/dead/{queue}?limit=1" if state == "dead" else f"/v1/jobs/{queue}?limit=1&state={state}"
            ids, receipts = [self.add(queue) for _ in range(3)], []
            for _ in ids:
                receipts.append(self.take(queue))
                self.send(204, "POST", f"/v1/receipts/{receipts[-1]}?{step}")
            ahead = job_name(0, 3_000_000_000_000_000)
            self.put({f"{base(queue)}{one}/{ahead}": "" for one in (folder, "holds")[:1 + (state == "held")]})
            listed, query = [], ""
            while query is not None and len(listed) < 10:
                page = self.get(target + query)
                query = f"&cursor={page['cursor']}" if "cursor" in page else None
                for job in page["items"]:
                    listed.append(job["id"])
                    if state == "dead":
                        self.send(200, "POST", f"/v1/dead/{queue}?id={job['id']}")
                    elif state == "held" and receipts:
                        self.send(204, "POST", f"/v1/receipts/{receipts.pop(0)}?delay=0s")
                    else:
                        self.add(queue)
                    self.send(204, "POST", f"/v1/receipts/{self.take(queue)}?{step}")
            self.assertEqual(listed[-1], ahead[17:], state)
            self.assertEqual(listed[:-1], ids if state != "ready" else ids[:len(listed) - 1], state)

    def check_an_emptied_queue(self) -> None:
        """The record of its add is left. The metrics keep it, so that alerts see its zeros."""
        self.add("emptied/q", headers={"Idempotency-Key": "one"})
        self.assertEqual(self.names("emptied/"), ["emptied/q"])
        self.send(204, "DELETE", f"/v1/receipts/{self.take('emptied/q')}")
        self.assertEqual(self.names("emptied/"), [])
        self.assertEqual(self.metrics("folder=emptied/")['ready_jobs{queue="emptied/q"}'], 0)

    def check_the_pause(self):
        self.add("pause")
        for _ in range(2):
            self.send(204, "PUT", "/v1/paused/pause")
        self.assertIs(self.get("/v1/queues/pause")["paused"], True)
        self.send(204, "POST", "/v1/take/pause")
        for _ in range(2):
            self.send(204, "DELETE", "/v1/paused/pause")
        self.assertNotIn("paused", self.get("/v1/queues/pause"))
        self.take("pause")

    def check_metrics(self):
        self.add('m/a"\\')
        self.put({f"{base('n/full')}dead/{job_name(number)}": "" for number in range(1, 10_002)})
        late = job_name(9000).replace("-0", "-f")  # not the last by its name
        self.put({f"{base('n/full')}dead/{late}": "", f"{base('n/full')}errors/{late}": "1800000000050000 1 secret"})
        metrics = self.metrics("folder=m/&folder=n/&folder=m/")
        self.assertEqual({name.partition("{")[2] for name in metrics}, {"", r'queue="m/a\"\\"}', 'queue="n/full"}'})
        self.assertEqual([metrics[f'{name}{{queue="n/full"}}'] for name in ("dead_jobs", "capped", "last_death_timestamp_seconds")],
                         [10_000, 1, 1_800_000_000.05])
        self.assertEqual(metrics["list_incomplete"], 0)

    def check_retries(self):
        for queue, scheduled in ("r/short", 1), ("r/long", 1500):
            self.put({f"{base(queue)}later/{job_name(number, 3_000_000_000_000_000)}": "" for number in range(scheduled)})
            for step in "delay=1h", "delay=2h", "snooze=1h", "dead=true", "hold=1h":
                self.add(queue)
                self.send(204, "POST", f"/v1/receipts/{self.take(queue)}?{step}")
        metrics = self.metrics("folder=r/")
        self.assertEqual([metrics[f'{name}_jobs{{queue="r/{queue}"}}'] for queue in ("short", "long") for name in ("delayed", "retrying")], [4, 2, 1503, 2])

    def check_bad_input(self):
        for target, word in (("/v1/jobs/q?state=dead", "/v1/dead"), ("/v1/jobs/q?preview=-1", "preview"), ("/v1/jobs/q?cursor=x", "cursor"),
                             ("/v1/jobs/q?limit=0", "limit"), ("/v1/jobs/a/", "name"), ("/v1/dead/q?state=held", "state"),
                             ("/v1/queues/%7Ba%7D/", "braces"), ("/v1/queues/?limit=1", "limit"), ("/metrics/queues?folder=shop", "'/'")):
            self.assertIn(word, self.send(400, "GET", target).json()["error"]["message"])
        self.assertIn("did you mean /v1/queues/?", self.send(404, "GET", "/v1/queues").json()["error"]["message"])
        self.assertNotIn("mean", self.send(404, "GET", "/v1/queue").json()["error"]["message"])
        self.send(400, "PUT", "/v1/paused/")
        self.send(400, "PUT", "/v1/paused/q", b"false")


class Revival(ListsTest):
    def test_a_job_that_dies_meanwhile_is_not_revived_again(self):
        self.nodes = self.cluster(*ONE_NODE)
        dead = f"/v1/kv/{urllib.parse.quote(base('q'))}dead/"
        for number in range(30):  # a page each
            self.send(201, "PUT", dead + job_name(number), bytes(MIB))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            revival = pool.submit(self.pages, "/v1/dead/q?", "POST")
            self.send(200, "POST", "/v1/take/q?wait=50s")
            self.send(201, "PUT", dead + job_name(0, time.time_ns() // 1000), b"")  # as the first job's next death, but sooner
            self.assertEqual(sum(page["revived"] for page in revival.result()), 30)
        self.assertEqual(self.get("/v1/queues/q")["dead"], 1)

    def test_a_drop_stops_when_its_client_leaves(self) -> None:
        self.nodes = self.cluster(*ONE_NODE)
        keys = [f"{base('q')}dead/{job_name(number)}" for number in range(200_000)]
        self.put(dict.fromkeys(keys, ""))
        first, last = (f"/v1/kv/{urllib.parse.quote(key)}" for key in (keys[0], keys[-1]))
        with socket.create_connection((self.nodes.hosts["a"], 8080), timeout=60) as client:
            client.sendall(b"DELETE /v1/dead/q HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: curl\r\n\r\n")
            eventually(lambda: self.nodes.http("a", "GET", first).status == 404, "the drop has begun", interval_s=0.001)
            client.shutdown(socket.SHUT_WR)
            for _ in range(6):  # a fast node would drop all jobs in the first part, and one long stall would fail a scan
                self.nodes.freeze("a")
                time.sleep(0.2)
                self.nodes.thaw("a")
                time.sleep(0.02)
            self.assertIn(b"has closed its connection", client.makefile("rb").read())
        self.send(200, "GET", last)
        self.assertNotIn("cursor", self.send(200, "DELETE", "/v1/dead/q").json())
        self.assertEqual(self.ids("/v1/dead/q?"), [])

    def test_one_that_cannot_finish_fails(self) -> None:
        self.nodes = self.cluster(*ONE_NODE)
        self.succeeds(self.nodes.cli("quota", "set", f"{base('q')}ready/", "1B"))  # its reserve takes four of the jobs
        for number in range(5):
            self.send(201, "PUT", f"/v1/kv/{urllib.parse.quote(base('q'))}dead/{job_name(number)}", bytes(15 * MIB))
        self.assertIn("4 jobs were done", self.send(507, "POST", "/v1/dead/q").json()["error"]["message"])
        self.assertEqual(self.nodes.cli("queue", "revive", "q").returncode, 3)
        self.send(200, "DELETE", f"/v1/kv?prefix={urllib.parse.quote(base('q'))}ready/")
        self.assertEqual(self.send(200, "POST", "/v1/dead/q?cursor=00").json(), {"revived": 1})


class Outage(ListsTest):
    def test_a_dead_shard_hides_only_its_own_queues_and_the_list_says_so(self):
        self.nodes = self.cluster({"s1": ["a"], "s2": ["b"]}, ["a"])
        queues = [f"shop/{letter}" for letter in "abcdefgh"]
        for queue in queues:
            self.add(queue)
        self.assertEqual(self.names("shop/"), queues)
        shards = {queue: self.send(404, "GET", f"/v1/kv/{urllib.parse.quote(base(queue))}?forward=true").headers["X-Shard"] for queue in queues}
        self.assertEqual(set(shards.values()), {"s1", "s2"})
        for fail in self.nodes.freeze, self.nodes.kill:
            fail("b")
            answer = self.get("/v1/queues/shop/")
            self.assertEqual({one["name"]: one["ready"] for one in answer["queues"]}, {queue: 1 for queue in queues if shards[queue] == "s1"})
            self.assertEqual(answer["incomplete"], "shard s2 on node b does not answer; run distrikv status")
        self.assertEqual(self.metrics()["list_incomplete"], 1)
        self.nodes.start("b")
        eventually(lambda: "incomplete" not in self.get("/v1/queues/shop/"), "the list is complete again")


class SecureCluster(ListsTest):
    def setUp(self):
        self.nodes = self.cluster(*ONE_NODE, secure=True)

    def test_who_sees_what(self):
        def user(name, rights):
            return {"Authorization": "Bearer " + self.send(201, "POST", f"/v1/users/{name}?{rights}").json()["token"]}

        queues = ["bank/pay", "mail", "shop/eu/mail", "shop/mail", "shop/mail2"]
        for queue in queues:
            self.add(queue)
        monitor, reader = user("monitor", "role=monitor"), user("reader", "read=shop/&read=shop/eu/")
        single = user("single", "write=shop/%7Bmail%7D.queue/&read=bank/%7Bpay%7D.queue/ready/")
        for headers, seen in (monitor, queues), (reader, queues[2:]), (single, ["shop/mail"]), (user("nobody", ""), []):
            for folder in "", "shop/", "shop/eu/", "bank/":
                self.assertEqual(self.names(folder, headers), [queue for queue in seen if queue.startswith(folder)])
        self.assertEqual(self.metrics(headers=monitor)['ready_jobs{queue="bank/pay"}'], 1)
        self.send(403, "GET", "/metrics/queues", headers=reader)
        for route in "jobs", "dead":
            self.send(403, "GET", f"/v1/{route}/shop/mail", headers=monitor)
            self.get(f"/v1/{route}/shop/mail", reader)
        for method in "PUT", "DELETE":
            for status, headers in (403, monitor), (403, reader), (204, single):
                self.send(status, method, "/v1/paused/shop/mail", headers=headers)

    def test_prometheus_tells_of_a_queue_that_is_behind_and_of_dead_failing_and_hung_jobs(self):
        prometheus = Prometheus(self, self.nodes, speedup=600)
        dead = job_name(1, time.time_ns() // 1000)
        self.put({f"{base('shop/mail')}ready/{job_name(0)}": "", f"{base('shop/pay')}dead/{dead}": ""})
        prometheus.wait_for("DistrikvQueueBehind", "DistrikvNewDeadJobs")
        self.assertEqual({(alert["labels"]["job"], alert["labels"]["queue"]) for alert in prometheus.alerts()},
                         {("distrikv", "shop/mail"), ("distrikv", "shop/pay")})
        page = self.send(200, "GET", "/metrics/queues").body
        self.succeeds(subprocess.run(["promtool", "check", "metrics"], input=page.decode(), capture_output=True, text=True, check=False))
        self.send(204, "PUT", "/v1/paused/shop/mail")
        self.send(200, "DELETE", "/v1/dead/shop/pay")
        prometheus.wait_for("DistrikvQueueStaysPaused")
        self.put({f"{base('shop/sms')}{folder}/{job_name(number, 3_000_000_000_000_000)}": "1" for folder in ("later", "tries") for number in range(5)}
                 | {f"{base('shop/pdf')}ready/{job_name(0)}": ""})
        self.take("shop/pdf")
        prometheus.wait_for("DistrikvQueueStaysPaused", "DistrikvJobsKeepFailing", "DistrikvJobHeldLong")
