// What was released keeps working: today's nodes open the data folders of each release. They also serve the
// clients of the last release, and run beside its nodes in a rolling upgrade. The data is in ./released.
// Tests that need the released programs are skipped until scripts/build-releases has built them.
#include <algorithm>
#include <functional>
#include <gtest/gtest.h>

#include "tests/e2e/cluster.hpp"
#include "tests/e2e/load.hpp"
#include "tests/linearizability/check.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

namespace fs = std::filesystem;

const std::vector<std::string> kReleasedNodes = {"node-1", "node-2", "node-3"};
const std::string kLastRelease = "0c52350";
// Their data.tar.xz records no addresses.
const std::vector<std::string> kRelocatableReleases = {"b7c07b5", "670e94f"};
const fs::path kReleasedData = test::source_folder() + "/tests/e2e/released";

/// A release's three nodes, on copies of its data folders. At first node-1 leads shard-1, and so on.
class ReleasedCluster : public Cluster {
 public:
  explicit ReleasedCluster(const std::string& release, const std::string& archive = "data.tar.xz",
                           Layout layout = layout_of(kReleasedData / "three-nodes.toml"))
      : Cluster(std::move(layout)), release_(release), expected_(kReleasedData / release / "expected.json") {
    const Finished unpacked = run({"tar", "-xf", kReleasedData / release / archive, "-C", folder()});
    if (unpacked.code != 0) throw std::runtime_error("cannot unpack the data folders: " + unpacked.err);
    for (const std::string& node : kReleasedNodes) endpoints_.push_back(rpc(node));
    const fs::path programs = released_programs(kLastRelease);
    if (!fs::is_directory(programs)) return;
    fs::create_directories(released("python"));
    for (const std::string name : {"distrikvd", "distrikv"}) fs::copy_file(programs / name, released(name));
    fs::create_directory_symlink(programs / "python-distrikv", released("python/distrikv"));
  }

  /// Of the programs and clients of the last release.
  std::string released(const std::string& name) const { return folder() / "released" / name; }
  const std::vector<std::string>& endpoints() const { return endpoints_; }

  /// Runs a distrikv, today's or a released one.
  Finished distrikv(std::string program, std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), std::move(program));
    for (const std::string& endpoint : endpoints_) arguments.insert(arguments.end(), {"--node", endpoint});
    return run(arguments);
  }

  /// All records are there, at each copy, and the last release's clients and today's read and write.
  void expect_all_served() const {
    if (fs::exists(released("distrikv"))) {
      use_python(released("python"), "the released Python client");
      use_command_line(released("distrikv"), "the released distrikv");
    }
    use_python(test::source_folder() + "/gateway/python", "today's Python client");
    use_command_line(program("distrikv"), "today's distrikv");
    EXPECT_EQ(distrikv(program("distrikv"), {"scan", "new/by", "--delimiter", "-"}).out, "new/by-\n");
    EXPECT_EQ(distrikv(program("distrikv"), {"count", "new/by-hand"}).out, "1\n");
    for (int i = 1; has_types() && i <= 6; ++i) {
      const std::string target = kv_path("typed/" + std::to_string(i)) + "?forward=true";
      EXPECT_EQ(HttpClient().once(http("node-1"), "GET", target).headers.at("content-type"), "text/css");
    }
  }

  /// Today's nodes serve all records after two starts, and leave sound folders.
  void expect_opens_whole() {
    for (const std::string which : {"first", "second"}) {
      SCOPED_TRACE("the " + which + " start of today's nodes");
      ASSERT_TRUE(start_and_wait(kReleasedNodes));
      expect_all_served();
      for (const std::string& node : kReleasedNodes) EXPECT_EQ(stop(node), 0) << node;
    }
    for (const std::string& node : kReleasedNodes) {
      const Finished checked = run({program("distrikv"), "check", data(node)});
      EXPECT_EQ(checked.code, 0) << node << ": " << checked.out << checked.err;
    }
  }

  bool has_types() const { return release_ != "b7c07b5"; }

  void expect_types_through(const std::string& node) const {
    for (int i = 0; i < 12; ++i) {
      const std::string target = kv_path("new/typed-" + std::to_string(i)) + "?forward=true";
      const HttpResponse put =
          HttpClient().once(http(node), "PUT", target, node, {{"Content-Type", "text/css"}});
      EXPECT_EQ(put.status / 100, 2) << put.status << put.body;
      const HttpResponse got = HttpClient().once(http(node), "GET", target);
      EXPECT_EQ(got.body, node);
      EXPECT_EQ(got.headers.at("content-type"), "text/css");
    }
  }

 private:
  void use_python(const std::string& path, const std::string& who) const {
    std::string nodes;
    for (const std::string& endpoint : endpoints_) nodes += (nodes.empty() ? "" : ",") + endpoint;
    const Finished used =
        run({"/usr/bin/python3", test::source_folder() + "/tests/e2e/released_client.py", expected_},
            {.input = "",
             .environment = {"DISTRIKV_NODES=" + nodes, "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + path}});
    EXPECT_EQ(used.code, 0) << who << ": " << used.out << used.err;
  }

  void use_command_line(const std::string& program, const std::string& who) const {
    const Finished set = distrikv(program, {"set", "new/by-hand", who});
    EXPECT_EQ(set.code, 0) << who << ": " << set.err;
    const Finished got = distrikv(program, {"get", "new/by-hand"});
    EXPECT_EQ(got.out, who) << got.err;
    const Finished status = distrikv(program, {"status"});
    EXPECT_EQ(status.code, 0) << who << ": " << status.out << status.err;
  }

  std::string release_;
  std::string expected_;
  std::vector<std::string> endpoints_;
};

/// The layout for folders that record their addresses. These are the addresses of a user's local cluster, so
/// only a test in a network namespace may use it.
Layout recorded_layout() {
  return {read_file(kReleasedData / "three-nodes.toml"),
          {{"node-1", "127.0.0.2"}, {"node-2", "127.0.0.3"}, {"node-3", "127.0.0.4"}}};
}

/// Calls `body` in a new process that runs only the current test, in a network namespace.
void in_own_network(const std::function<void()>& body) {
  if (std::getenv("DISTRIKV_OWN_NETWORK") != nullptr) return body();
  const Finished tried = run({"unshare", "--net", "--map-root-user", "true"});
  if (tried.code != 0) GTEST_SKIP() << "this user may not make a network namespace: " << tried.err;
  const testing::TestInfo& test = *testing::UnitTest::GetInstance()->current_test_info();
  const Finished inside =
      run({"unshare", "--net", "--map-root-user", "sh", "-c",
           "ip link set lo up && DISTRIKV_OWN_NETWORK=1 exec \"$@\"", "sh", program("e2e_test"),
           std::string("--gtest_filter=") + test.test_suite_name() + "." + test.name()},
          {.input = "", .environment = {}, .timeout = 300s});
  EXPECT_EQ(inside.code, 0) << inside.out << inside.err;
}

TEST(ReleasedData, OpensWholeAndClientsAreServed) {
  for (const std::string& release : kRelocatableReleases) {
    SCOPED_TRACE("release " + release);
    ReleasedCluster(release).expect_opens_whole();
  }
}

TEST(ReleasedData, OpensWholeAfterARebalance) {
  in_own_network(
      [] { ReleasedCluster("670e94f", "data-rebalanced.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterARestoreAndACompaction) {
  in_own_network([] { ReleasedCluster("1bbb26c", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterTransactions) {
  in_own_network([] { ReleasedCluster("2bd0112", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterQuotas) {
  in_own_network([] { ReleasedCluster("04e6016", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterALoadInKeyOrder) {
  in_own_network([] { ReleasedCluster("5e72d85", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterCompression) {
  in_own_network([] { ReleasedCluster("5a38a0e", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterAnExactRestore) {
  in_own_network([] { ReleasedCluster("52aa5cb", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeAfterAMarkedWatch) {
  in_own_network([] { ReleasedCluster("7706ab1", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeWithAQueue) {
  in_own_network([] { ReleasedCluster("7fdb8f0", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

TEST(ReleasedData, OpensWholeWithAPausedQueue) {
  in_own_network([] { ReleasedCluster("0c52350", "data.tar.xz", recorded_layout()).expect_opens_whole(); });
}

/// The parameter: which node is replaced first. The three together have old and new nodes side by side in
/// every mix.
class RollingUpgrade : public testing::TestWithParam<std::size_t> {
 protected:
  void SetUp() override {
    if (!fs::is_directory(released_programs(kLastRelease)))
      GTEST_SKIP() << "release " << kLastRelease << " is not built: run scripts/build-releases";
  }

  /// Restarts the node with the cluster's node program, and has it lead its shard again.
  static void replace(ReleasedCluster& cluster, const std::string& node) {
    ASSERT_EQ(cluster.stop(node), 0);
    cluster.start({node});
    ASSERT_TRUE(cluster.wait_until_ready(kReleasedNodes));
    const std::string shard = "shard-" + node.substr(node.find('-') + 1);
    const Finished handed =
        cluster.distrikv(program("distrikv"), {"failover", shard, "--to", node, "--timeout", "30"});
    ASSERT_EQ(handed.code, 0) << node << " does not come to lead " << shard << ": " << handed.out
                              << handed.err;
  }

  static void expect_possible(const linear::History& history) {
    for (const linear::Operation& one : history) {
      EXPECT_TRUE(one.outcome == linear::Outcome::ok || one.outcome == linear::Outcome::not_found)
          << "a client that retries got no answer for " << one.key;
    }
    const linear::Judgement judgement = linear::check(history);
    EXPECT_TRUE(judgement.ok()) << judgement.text();
  }

  static void upgrade_and_downgrade(ReleasedCluster& cluster) {
    std::string mix = "today's nodes:";
    cluster.set_node_program(cluster.released("distrikvd"));
    ASSERT_TRUE(cluster.start_and_wait(kReleasedNodes)) << mix << " none";
    cluster.set_node_program(program("distrikvd"));
    Load load({.client = {.seeds = cluster.endpoints(), .deadline = 15s, .exactly_once = true},
               .keys = {"new/a", "new/b", "new/c", "new/d", "new/e"},
               .seed = 1,
               .clients = 3,
               .pause = 2ms});
    load.start();
    for (std::size_t i = 0; i < kReleasedNodes.size(); ++i) {
      const std::string& node = kReleasedNodes[(GetParam() + i) % kReleasedNodes.size()];
      mix += " " + node;
      SCOPED_TRACE(mix);
      ASSERT_NO_FATAL_FAILURE(replace(cluster, node));
      ASSERT_TRUE(load.wait_for(300)) << "clients are not served";
      cluster.expect_all_served();
      cluster.expect_types_through(node);
    }
    cluster.set_node_program(cluster.released("distrikvd"));
    for (std::size_t i = 0; i < kReleasedNodes.size(); ++i) {
      const std::string& node = kReleasedNodes[(GetParam() + i) % kReleasedNodes.size()];
      SCOPED_TRACE("the way back: " + node);
      ASSERT_NO_FATAL_FAILURE(replace(cluster, node));
      ASSERT_TRUE(load.wait_for(300)) << "clients are not served";
    }
    cluster.expect_all_served();
    load.stop();
    expect_possible(load.history());
  }
};

TEST_P(RollingUpgrade, FromTheLatestRelease) {
  in_own_network([] {
    ReleasedCluster cluster(kLastRelease, "data.tar.xz", recorded_layout());
    upgrade_and_downgrade(cluster);
  });
}

INSTANTIATE_TEST_SUITE_P(BeginningWithNode, RollingUpgrade, testing::Values(0, 1, 2),
                         [](const auto& first) { return std::to_string(first.param + 1); });

}  // namespace
}  // namespace dkv::e2e
