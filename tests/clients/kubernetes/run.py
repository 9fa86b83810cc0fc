#!/usr/bin/python3
"""The Helm chart, by the commands of gateway/docs/kubernetes.md.

    run.py FOLDER [Chart] [Install] [Operations] [OPTION of unittest]...          FOLDER: with distrikvd and distrikv

All of it runs in a network of its own, from which nothing else can be reached."""

import base64
import contextlib
import json
import signal
import ssl
import sys
import time
import unittest
from pathlib import Path

sys.path += [str(Path(__file__).resolve().parents[1]), str(Path(__file__).resolve().parents[2] / "system")]

import nodes  # noqa: E402
import yaml  # noqa: E402
from kubelet import MACHINES  # noqa: E402
from own_network import enter_own_network  # noqa: E402
from release import TEMPLATE, ReleaseTest, ShellTest, manual  # noqa: E402

EVERY_POD = "--set backup.claimName=backups,restore.folder=kv"
EVERY_SETTING = """--set security.enabled=false,replicas=7,initialNodes=5,options.max-value=1048576,options.log-format=json \
    --set 'image.pullSecrets={registry},storage.className=fast,spread.zones=DoNotSchedule,podAnnotations.a=b,nodeSelector.a=b' \
    --set 'tolerations[0].operator=Exists,shutdownDelaySeconds=0,podSecurityContext=null,restore.args={--at,2h ago}'"""
HOSTNAME = "kubernetes.io/hostname"
KEYS = 500
FAILED_QUERIES = 50  # one lookup takes up to 8, with the search list


class Chart(ShellTest):
    def test_the_chart_passes_lint(self):
        self.shell(f"helm lint --strict scripts/helm --values values.yaml {EVERY_POD},monitoring.scrape=true,monitoring.alerts=true")

    def test_wrong_values_are_refused_with_their_cause(self):
        for options, cause in (("image.repository=", "image.repository is required"), ("replicas=2", "at least initialNodes (3)"),
                               ("replica=5", "replica"), ("security.enabled=no", "boolean"), ("options.data=/tmp", "options.data"),
                               ("restore.folder=kv", "backup.claimName is required"), ("backup.folder=../kv", "pattern"),
                               ("threads=0", "threads"), ("threads=65", "threads"), ("threads=all", "threads"),
                               ("initialCompression=zstd", "initialCompression")):
            with self.subTest(options):
                done = self.attempt(f"{TEMPLATE} --set {options}")
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(cause, done.stderr)

    def test_the_defaults_allow_a_first_start_and_block_neither_drains_nor_backups(self):
        objects = self.render(EVERY_POD)
        self.assertEqual(objects["ConfigMap"]["data"]["existing-cluster"], "false")
        self.assertGreater(int(objects["ConfigMap"]["data"]["form-until"]), time.time())
        for value in ("true", "false"):
            self.assertEqual(self.render(f"--set existingCluster={value}")["ConfigMap"]["data"], {"existing-cluster": value, "form-until": ""})
        self.assertEqual(objects["PodDisruptionBudget"]["spec"]["unhealthyPodEvictionPolicy"], "AlwaysAllow")
        self.assertEqual(objects["CronJob"]["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"], 21600)
        self.assertEqual(objects["StatefulSet"]["spec"]["volumeClaimTemplates"][0]["kind"], "PersistentVolumeClaim")

    def test_the_nodes_get_the_number_of_threads(self):
        for option, value in ("", "1"), ("--set threads=null", "1"), ("--set threads=12", "12"), ("--set threads=auto", "auto"):
            [container] = self.render(option)["StatefulSet"]["spec"]["template"]["spec"]["containers"]
            self.assertIn({"name": "DISTRIKVD_THREADS", "value": value}, container["env"])

    def test_a_new_cluster_compresses_only_on_request(self):
        for option, is_on in ("", False), ("--set initialCompression=null", False), ("--set initialCompression=true", True):
            [container] = self.render(option)["StatefulSet"]["spec"]["template"]["spec"]["containers"]
            self.assertEqual("--initial-compression" in container["args"], is_on, option)

    def test_the_alert_rules_are_those_of_prometheus_and_match_the_job(self):
        objects = self.render("--set monitoring.scrape=true,monitoring.alerts=true")
        self.assertEqual(objects["PrometheusRule"]["spec"], yaml.safe_load((nodes.ROOT / "scripts/prometheus/alerts.yml").read_text()))
        endpoint, queues = objects["ServiceMonitor"]["spec"]["endpoints"]

        def job(rules):
            return next(rule["replacement"] for rule in rules if rule.get("targetLabel") == "job")

        cluster = job(endpoint["relabelings"])
        self.assertRegex(cluster, "^distrikv")
        self.assertEqual((job(queues["relabelings"]), job(queues["metricRelabelings"])), (f"queues-{cluster}", cluster))
        self.assertEqual((queues["params"], queues["authorization"]), ({"folder": [""]}, endpoint["authorization"]))

    def test_the_api_server_accepts_all_objects_and_admits_their_pods_as_restricted(self):
        self.shell(manual("Install")[0])
        nodes.eventually(lambda: self.api.call("GET", f"/api/v1/namespaces/{self.namespace}/serviceaccounts/default"), "pods can be made")
        pods = f"/api/v1/namespaces/{self.namespace}/pods?dryRun=All"
        for options in (EVERY_POD, f"{EVERY_POD} {EVERY_SETTING}"):
            self.shell(f"{TEMPLATE} {options} | kubectl create --dry-run=server --validate=strict --warnings-as-errors --filename -")
            objects = self.render(options)
            objects["StatefulSet"]["spec"]["template"]["spec"].setdefault("volumes", []).append({"name": "data", "emptyDir": {}})
            for owner in (objects["StatefulSet"], objects["Job"], objects["CronJob"]["spec"]["jobTemplate"]):
                pod = {"metadata": {"name": "pod"}, "spec": owner["spec"]["template"]["spec"]}
                self.assertTrue(self.api.call("POST", pods, pod))
        self.assertIn("--max-value=1048576", objects["StatefulSet"]["spec"]["template"]["spec"]["containers"][0]["args"])
        del pod["spec"]["securityContext"]
        with self.assertRaisesRegex(AssertionError, "violates PodSecurity.*restricted"):
            self.api.call("POST", pods, pod)

    def add_machine(self, name):
        """It has no zone and no kubelet, and only this test's pods can use it."""
        self.api.call("POST", "/api/v1/nodes", {
            "metadata": {"name": name, "labels": {HOSTNAME: name, "pool": self.namespace}},
            "spec": {"taints": [{"key": self.namespace, "effect": "NoSchedule"}]},
            # On the larger machine, more pods would leave more resources free.
            "status": {"capacity": {"cpu": "256" if name == "large" else "4", "memory": "512Gi" if name == "large" else "8Gi", "pods": "110"},
                       "conditions": [{"type": "Ready", "status": "True"}]}})
        self.addCleanup(self.api.call, "DELETE", f"/api/v1/nodes/{name}")

    def install(self, volumes):
        """`volumes` has the machines from which each node's volume can be used."""
        self.shell("kubectl create namespace shop", "kubectl config set-context --current --namespace shop")
        for number, machines in enumerate(volumes):
            self.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"{self.namespace}-{number}"}, "spec": {
                "claimRef": {"namespace": self.namespace, "name": f"data-kv-{number}"}, "accessModes": ["ReadWriteOnce"],
                "capacity": {"storage": "10Gi"}, "storageClassName": "local", "local": {"path": "/unused"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": machines}]}]}}}})
        self.addCleanup(self.shell, "kubectl delete statefulset kv", "kubectl delete pod --all --force", "kubectl delete persistentvolumeclaim --all --wait=false")
        self.shell("helm install kv scripts/helm --values values.yaml "
                   "--set 'storage.className=local,nodeSelector.pool=shop,tolerations[0].key=shop,tolerations[0].operator=Exists'")

    def placement(self):
        def machines():
            found = [pod["spec"].get("nodeName") for pod in self.api.items(f"/api/v1/namespaces/{self.namespace}/pods")]
            return len(found) == 3 and all(found) and sorted(found)

        return nodes.eventually(machines, "all pods have a machine")

    def test_pods_return_to_their_local_volumes_after_a_machine_was_added(self):
        self.add_machine("large")
        self.install(3 * [["large"]])
        self.placement()
        self.add_machine("second")
        self.shell("kubectl delete pod --all --force --wait=false")
        self.assertEqual(self.placement(), 3 * ["large"])

    def test_new_pods_get_a_machine_each(self):
        machines = ["large", "second", "third"]
        for machine in machines:
            self.add_machine(machine)
        self.install(3 * [machines])
        self.assertEqual(self.placement(), machines)

    def test_an_own_affinity_and_a_strict_spread_are_kept(self):
        preferred = "preferredDuringSchedulingIgnoredDuringExecution"
        own = f"--set 'affinity.podAntiAffinity.{preferred}[0].weight=7,affinity.nodeAffinity.a=b'"
        for rule, weights, strict in ("ScheduleAnyway", [7, 100], []), ("DoNotSchedule", [7], [HOSTNAME]):
            pod = self.render(f"{own} --set spread.machines={rule}")["StatefulSet"]["spec"]["template"]["spec"]
            self.assertEqual([term["weight"] for term in pod["affinity"]["podAntiAffinity"][preferred]], weights)
            self.assertEqual(pod["affinity"]["nodeAffinity"], {"a": "b"})
            self.assertEqual([one["topologyKey"] for one in pod["topologySpreadConstraints"] if one["whenUnsatisfiable"] == "DoNotSchedule"], strict)


class Install(ReleaseTest):
    def test_an_install_is_secure_spread_over_zones_and_evicted_one_pod_at_a_time(self):
        self.shell(*manual("Install"))
        self.wait_until_well()
        zones = {name: MACHINES[pod["spec"]["nodeName"]] for name, pod in self.manifests().items()}
        self.assertEqual(sorted(zones.values()), ["a", "b", "c"])
        nodes.eventually(lambda: zones == {node["name"]: node.get("zone")
                                           for node in json.loads(self.distrikv("topology show --json"))["nodes"]}, "zones are set")

        self.start_application()
        self.curl("-X PUT --data-binary Delhi https://kv.shop.svc.cluster.local:8080/v1/kv/app/city")
        self.assertEqual(self.shell("kubectl exec app -- distrikv get app/city").strip(), "Delhi")
        self.assertIn("401", self.attempt("kubectl exec app -- curl -fsS --cacert /secret/ca.pem https://kv:8080/v1/kv/app/city").stderr)
        self.assertEqual([pod.exit_codes for pod in self.pods().values()], [[], [], []])

        def evict(name):
            self.api.call("POST", f"/api/v1/namespaces/{self.namespace}/pods/{name}/eviction",
                          {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})

        evict("kv-1")
        with self.assertRaisesRegex(AssertionError, "disruption budget"):
            evict("kv-2")


class Operations(ReleaseTest):
    def install(self):
        self.shell(*manual("Install"))
        self.fill()

    def fill(self):
        (self.home / "keys.csv").write_text("key,value\n" + "".join(f"key/{number},value-{number}\n" for number in range(KEYS)))
        self.distrikv("import <keys.csv")
        self.records = self.distrikv("scan key/")
        self.assertEqual(self.records.count("value-"), KEYS)

    def assert_intact(self, count=3):
        self.wait_until_well(count)
        self.assertEqual(self.distrikv("scan key/"), self.records)
        self.distrikv("verify")

    @contextlib.contextmanager
    def counting(self):
        """An application increments a counter meanwhile. No call may fail, be lost or count twice."""
        self.start_application()
        with self.start_shell("n=0; until [[ -e stop ]]; do",
                              "kubectl exec app -- distrikv incr app/n --timeout 30 >/dev/null; n=$((n + 1)); sleep 0.2; done; echo $n") as loop:
            try:
                yield
            finally:
                (self.home / "stop").touch()
                calls, errors = loop.communicate()
        self.assertEqual(loop.returncode, 0, errors)
        self.assertEqual(int(self.distrikv("get app/n")), int(calls))

    def wait_until_replaced(self, old):
        nodes.eventually(lambda: all(self.pods().get(pod.name, pod) is not pod and self.pods()[pod.name].sandbox.is_running() for pod in old),
                         "new pods run")

    def assert_empty_volumes_wait(self):
        old = self.pods()
        self.shell(manual("Replace a volume")[0].replace("data-kv-1", "data-kv-{0,1,2}").replace("kv-1", "kv-{0,1,2}"))
        self.wait_until_replaced(old.values())
        nodes.eventually(lambda: "--existing-cluster forbids" in self.attempt("kubectl exec kv-0 -- distrikv status").stderr, "the nodes wait")

    def test_growing_and_shrinking_restart_no_pod_and_a_removed_name_can_return(self):
        self.install()
        first = self.pods()
        with self.counting():
            self.shell(*manual("Grow"))
            self.assert_intact(5)
            self.assertRegex(self.distrikv("status"), r"kv-4 +shard-")
            self.shell(*manual("Shrink"))
        self.assert_intact()
        self.shell("helm upgrade kv scripts/helm --reuse-values --set replicas=4")
        self.assert_intact(4)
        self.assertEqual([(self.pods()[name], pod.exit_codes) for name, pod in first.items()], [(pod, []) for pod in first.values()])

    def test_an_upgrade_replaces_every_pod_and_fails_no_call(self):
        self.install()
        old = self.pods().values()
        with self.counting():
            self.shell(*manual("Upgrade"))
        self.assertEqual([(pod.pre_stop_exit_code, pod.exit_codes) for pod in old], 3 * [(0, [0])])
        self.assertEqual({self.manifests()[pod.name]["spec"]["containers"][0]["image"] for pod in old}, {"registry.example.org/distrikv:2"})
        self.assert_intact()

    def test_a_backup_restores_keys_and_users_into_a_new_cluster_and_a_prefix_into_a_serving_one(self):
        self.install()
        self.start_application()
        self.shell(*manual("Back up"))
        reinstall, restore = manual("Restore")
        self.shell(reinstall)
        self.assertEqual(int(self.distrikv("count")), 0)
        self.shell(restore)
        self.assert_intact()
        self.shell("kubectl exec app -- distrikv set app/city Pune")
        self.distrikv("del key/1")
        self.shell(restore.replace("--show-only", "--set 'restore.args={--prefix,key/,--yes}' --show-only"))
        self.assert_intact()
        self.shell("kubectl create job next --from cronjob/kv-backup", "kubectl wait job/next --for condition=complete --timeout 1m")

    def test_a_node_that_lost_its_volume_rejoins(self):
        self.install()
        self.shell("helm upgrade kv scripts/helm --reuse-values --set replicas=4")
        self.wait_until_well(4)
        for name in ("kv-0", "kv-3"):
            self.shell(f"kubectl exec {name} -- touch /var/lib/distrikv/old")
            old = self.pods()[name]
            self.shell(manual("Replace a volume")[0].replace("kv-1", name))
            self.wait_until_replaced([old])
            self.assert_intact(4)
            self.shell(f"kubectl exec {name} -- test ! -e /var/lib/distrikv/old")

    def test_initial_nodes_that_all_lost_their_volumes_form_no_second_cluster(self):
        self.shell(*manual("Install"), "helm upgrade kv scripts/helm --reuse-values --set replicas=4")
        self.wait_until_well(4)
        old = [pod for name, pod in self.pods().items() if name != "kv-3"]
        self.shell(manual("Replace a volume")[0].replace("data-kv-1", "data-kv-{0,1,2}").replace("kv-1", "kv-{0,1,2}"))
        self.wait_until_replaced(old)
        for pod in old:
            log = self.pods()[pod.name].folder / "log"
            nodes.eventually(lambda: "ready:" in log.read_text(), f"{pod.name} has started")
            self.assertIn("rejoining it", log.read_text())
        self.assertIn("kv-3", self.distrikv("topology show --timeout 60"))

    def test_empty_volumes_form_no_cluster_even_after_the_stateful_set_was_replaced(self):
        self.install()
        old = self.pods()
        self.shell(manual("Grow the volumes")[1])
        self.assert_intact()
        self.assertEqual(self.pods(), old)
        self.assert_empty_volumes_wait()

    def test_empty_volumes_form_no_cluster_a_day_after_a_plain_install(self):
        prepare, install = manual("Install")
        self.shell(prepare, install.splitlines()[0])
        self.wait_until_well()
        state = f"/api/v1/namespaces/{self.namespace}/configmaps/kv-state"
        self.api.call("PATCH", state, {"data": {"form-until": "1"}})
        self.assert_empty_volumes_wait()
        self.shell("helm upgrade kv scripts/helm --reuse-values")
        self.assertEqual(self.api.call("GET", state)["data"]["form-until"], "1")

    def test_late_dns_delays_the_first_start_and_a_restart_of_everything_at_new_addresses(self):
        def start_without_dns(command):
            self.kubelet.dns.late = True
            self.shell(command.splitlines()[0])
            nodes.eventually(lambda: sum(self.kubelet.dns.queries[pod.sandbox.address] >= FAILED_QUERIES for pod in self.pods().values()) == 3,
                             "all nodes have missed the names repeatedly")
            self.kubelet.dns.late = False

        prepare, install = manual("Install")
        self.shell(prepare)
        start_without_dns(install)
        self.wait_until_well()
        self.fill()
        addresses = {pod.sandbox.address for pod in self.pods().values()}
        stop, start = manual("Stop and start")
        self.shell(stop)
        start_without_dns(start)
        self.assert_intact()
        self.assertFalse(addresses & {pod.sandbox.address for pod in self.pods().values()})

    def test_a_crash_of_all_nodes_of_an_open_cluster_loses_nothing(self):
        prepare, install = manual("Install")
        self.shell(prepare, "kubectl delete secret kv-credentials", install.replace("--values", "--set security.enabled=false --values"))
        self.fill()
        for pod in self.pods().values():
            pod.sandbox.signal(signal.SIGKILL)
        nodes.eventually(lambda: all(pod.exit_codes for pod in self.pods().values()), "all have crashed")
        self.assert_intact()

    def test_the_settings_of_the_service_monitor_reach_the_metrics(self):
        def secret(reference):
            found = self.api.call("GET", f"/api/v1/namespaces/{self.namespace}/secrets/{reference['name']}")
            return base64.b64decode(found["data"][reference["key"]]).decode()

        self.shell(*manual("Install"), *manual("Monitor"))
        monitor = self.render("--set monitoring.scrape=true")["ServiceMonitor"]["spec"]
        selector = ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
        [service] = self.api.items(f"/api/v1/namespaces/{self.namespace}/services?labelSelector={selector}")
        scrape, _ = monitor["endpoints"]
        [port] = [port["port"] for port in service["spec"]["ports"] if port["name"] == scrape["port"]]
        (self.home / "scrape.pem").write_text(secret(scrape["tlsConfig"]["ca"]["secret"]))
        server = f"{scrape['tlsConfig']['serverName']}:{port}"
        for pod in self.pods().values():
            self.assertIn("distrikv_ready", self.shell(
                f"curl -fsS --retry 5 --retry-all-errors --cacert scrape.pem --resolve {server}:{pod.sandbox.address} "
                f"--oauth2-bearer {secret(scrape['authorization']['credentials'])} {scrape['scheme']}://{server}{scrape['path']}"))

    def test_a_renewed_certificate_is_served_without_a_restart(self):
        self.shell(*manual("Install"), *manual("Renew the certificate"))
        renewed = (self.home / "credentials/nodes/shared/cert.pem").read_text()
        for pod in self.pods().values():
            pod.update_secrets()
            nodes.eventually(lambda: ssl.get_server_certificate((pod.sandbox.address, 8080)) in renewed, "the new certificate is served")
            self.assertEqual(pod.exit_codes, [])
        self.wait_until_well()


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    enter_own_network()
    nodes.PROGRAMS = Path(sys.argv[1]).resolve()
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], verbosity=2)
