// The cluster changes while it serves: a shard comes and goes, a dead machine is replaced, and a node that
// was removed stays away.
//
// DISTRIKV_SEED repeats a run's choices (the processes' own timing stays their own).
#include <algorithm>
#include <gtest/gtest.h>
#include <random>

#include "tests/e2e/cluster.hpp"
#include "tests/e2e/load.hpp"
#include "tests/linearizability/check.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

/// How long a command may take before a test calls it broken: far beyond what it needs.
constexpr auto kChangeTimeout = 150s;
constexpr int kKillsPerChange = 3;
constexpr int kSharedKeys = 24;

/// A cluster that commands change.
class ChangingCluster : public Cluster {
 public:
  /// `known` are asked first by commands and clients.
  ChangingCluster(Layout layout, const std::vector<std::string>& known) : Cluster(std::move(layout)) {
    for (const std::string& node : known) endpoints_.push_back(rpc(node));
  }

  const std::vector<std::string>& endpoints() const { return endpoints_; }

  std::vector<std::string> distrikv(std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), program("distrikv"));
    for (const std::string& endpoint : endpoints_) arguments.insert(arguments.end(), {"--node", endpoint});
    arguments.insert(arguments.end(), {"--timeout", "60"});
    return arguments;
  }
  void change(const std::vector<std::string>& arguments) const {
    const Finished done =
        run(distrikv(arguments), {.input = "", .environment = {}, .timeout = kChangeTimeout});
    ASSERT_EQ(done.code, 0) << testing::PrintToString(arguments) << done.out << done.err;
  }

  /// 2,000 of `bytes` each, all over the slots.
  void write_records(std::size_t bytes) {
    std::string lines;
    for (int i = 1000; i < 3000; ++i) {
      const std::string key = "kept-" + std::to_string(i);
      const std::string value = key + std::string(bytes, '.');
      lines += nlohmann::json({{"key", key}, {"value", value}}).dump() + "\n";
      records_.append(key).append("\t").append(value).append("\n");
    }
    const Finished stored = run(distrikv({"import"}), {.input = lines, .environment = {}});
    ASSERT_EQ(stored.code, 0) << stored.err;
  }
  void expect_records() const {
    const Finished scanned = run(distrikv({"scan", "kept-"}));
    EXPECT_EQ(scanned.code, 0) << scanned.err;
    EXPECT_TRUE(scanned.out == records_)
        << std::count(scanned.out.begin(), scanned.out.end(), '\n') << " records are there";
  }

  /// Every node answers, every copy is in sync, every keeper counts.
  void expect_all_well() const {
    Finished status;
    EXPECT_TRUE(eventually(kReadyTimeout,
                           [&] {
                             status = run(distrikv({"status"}));
                             return status.code == 0 && status.out.find("All is well") != std::string::npos;
                           }))
        << status.out << status.err;
  }

  nlohmann::json topology(const std::string& node) const {
    return nlohmann::json::parse(HttpClient().once(http(node), "GET", "/v1/topology").body);
  }

 private:
  std::vector<std::string> endpoints_;
  std::string records_;  // as `distrikv scan` prints them
};

/// Four cities become five and four again, under load.
class FifthShard : public testing::Test {
 protected:
  void SetUp() override {
    std::printf("seed %llu\n", static_cast<unsigned long long>(seed_));
    ASSERT_TRUE(cluster_.start_and_wait(nodes_));
    ASSERT_NO_FATAL_FAILURE(cluster_.write_records(10'000));
  }

  Load::Options load(std::chrono::milliseconds deadline) const {
    Load::Options options;
    options.client = {.seeds = cluster_.endpoints(), .deadline = deadline};
    for (int i = 0; i < kSharedKeys; ++i) options.keys.push_back("key-" + std::to_string(i));
    options.seed = seed_;
    options.pause = 3ms;
    return options;
  }

  void join() {
    for (const std::string node : {"pune", "pune-replica"}) {
      cluster_.join(node, "delhi");
      nodes_.push_back(node);
    }
    ASSERT_TRUE(cluster_.wait_until_ready(nodes_));
  }
  /// What has no shard any more.
  void leave() {
    for (const std::string node : {"pune", "pune-replica"}) {
      ASSERT_NO_FATAL_FAILURE(cluster_.change({"node", "remove", node}));
      EXPECT_EQ(cluster_.process(node).wait(kReadyTimeout), 0) << node << " does not end";
    }
  }

  void kill_any() {
    const std::string victim = nodes_[random_() % nodes_.size()];
    cluster_.kill(victim);
    // Sometimes at once, sometimes when another has taken over.
    if (random_() % 2 == 0) std::this_thread::sleep_for(2s);
    cluster_.start({victim});
    ASSERT_TRUE(cluster_.wait_until_ready(nodes_)) << "after the kill of " << victim;
  }

  /// Carries out a command, and kills nodes while records are on their way.
  void change_among_kills(const std::vector<std::string>& arguments, const Load& load) {
    const std::filesystem::path said = cluster_.folder() / ("said-" + arguments[1]);
    Process command(cluster_.distrikv(arguments), said);
    int kills = 0;
    while (kills < kKillsPerChange && command.is_running()) {
      if (cluster_.topology(nodes_[0]).at("moves").empty()) {
        pause_between_polls();
        continue;
      }
      ASSERT_NO_FATAL_FAILURE(kill_any());
      ASSERT_TRUE(load.wait_for(100)) << "clients are not served";
      ++kills;
    }
    EXPECT_GT(kills, 0) << "no kill met records on their way";
    EXPECT_EQ(command.wait(kChangeTimeout), 0) << testing::PrintToString(arguments) << read_file(said);
  }

  std::uint64_t seed_ = chosen_seed();
  std::mt19937_64 random_{seed_};
  std::vector<std::string> nodes_ = all_nodes();
  ChangingCluster cluster_{india(), nodes_};
};

TEST_F(FifthShard, ComesAndGoesWhileNodesAreKilled) {
  Load load(this->load(1s));
  load.start();
  ASSERT_NO_FATAL_FAILURE(join());
  // So that they are on their way for some seconds.
  ASSERT_NO_FATAL_FAILURE(cluster_.change({"rebalance", "--limit", "1"}));
  ASSERT_NO_FATAL_FAILURE(change_among_kills({"shard", "add", "pune", "pune", "pune-replica"}, load));
  ASSERT_NO_FATAL_FAILURE(change_among_kills({"shard", "remove", "pune"}, load));
  ASSERT_NO_FATAL_FAILURE(leave());
  ASSERT_TRUE(load.wait_for(300));
  load.stop();
  cluster_.expect_records();
  const linear::Judgement judgement = linear::check(load.history());
  EXPECT_TRUE(judgement.ok()) << judgement.text();
}

TEST_F(FifthShard, FailsNoRequest) {
  Load load(this->load(10s));
  load.start();
  ASSERT_NO_FATAL_FAILURE(join());
  ASSERT_NO_FATAL_FAILURE(cluster_.change({"shard", "add", "pune", "pune", "pune-replica"}));
  ASSERT_TRUE(load.wait_for(300));
  cluster_.expect_records();
  ASSERT_NO_FATAL_FAILURE(cluster_.change({"shard", "remove", "pune"}));
  ASSERT_NO_FATAL_FAILURE(leave());
  ASSERT_TRUE(load.wait_for(300));
  load.stop();
  cluster_.expect_records();
  const linear::History history = load.history();
  for (const linear::Operation& one : history) {
    EXPECT_TRUE(one.outcome == linear::Outcome::ok || one.outcome == linear::Outcome::not_found)
        << one.key << ", outcome " << static_cast<int>(one.outcome);
  }
  const linear::Judgement judgement = linear::check(history);
  EXPECT_TRUE(judgement.ok()) << judgement.text();
}

// The steps of gateway/docs/operations.md.
TEST(ChangingCluster, ReplacesDeadMachines) {
  ChangingCluster cluster(layout_of(test::source_folder() + "/topology/three-nodes.toml"),
                          {"node-2", "node-3"});
  ASSERT_TRUE(cluster.start_and_wait({"node-1", "node-2", "node-3"}));
  ASSERT_NO_FATAL_FAILURE(cluster.write_records(100));
  cluster.expect_all_well();

  cluster.kill("node-1");
  cluster.wait_for_primary("shard-3");
  ASSERT_NO_FATAL_FAILURE(cluster.change({"shard", "remove-copy", "shard-3", "node-1"}));
  cluster.join("node-4", "node-2");
  ASSERT_TRUE(cluster.wait_until_ready({"node-4"}));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"shard", "add-copy", "shard-3", "node-4"}));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"node", "remove", "node-1"}));
  cluster.expect_all_well();
  cluster.expect_records();

  // Now that commands have changed the cluster, it takes less.
  cluster.kill("node-2");
  cluster.join("node-5", "node-3");
  ASSERT_TRUE(cluster.wait_until_ready({"node-5"}));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"node", "remove", "node-2"}));
  cluster.expect_all_well();
  cluster.expect_records();
  for (const nlohmann::json& shard : cluster.topology("node-3").at("shards"))
    EXPECT_EQ(shard.at("in_sync").size(), 1U) << shard.dump();
}

TEST(ChangingCluster, GivesANodeAnotherAddressAndKeepersOtherSeats) {
  ChangingCluster cluster(city(), {"delhi"});
  ASSERT_TRUE(cluster.start_and_wait(kCity));
  ASSERT_NO_FATAL_FAILURE(cluster.write_records(100));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"node", "keepers", "delhi", "delhi-replica", "witness"}));
  cluster.expect_all_well();

  EXPECT_EQ(cluster.stop("delhi-replica"), 0);
  const std::string host = cluster.give_address("delhi-replica", "witness");
  ASSERT_NO_FATAL_FAILURE(cluster.change({"node", "move", "delhi-replica", "--host", host}));
  ASSERT_TRUE(cluster.start_and_wait({"delhi-replica"}));
  cluster.expect_all_well();

  // The one that the file names is not needed any more.
  cluster.join("pune", "delhi");
  ASSERT_TRUE(cluster.wait_until_ready({"pune"}));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"node", "keepers", "delhi", "delhi-replica", "pune"}));
  cluster.kill("witness");
  cluster.kill("delhi");
  EXPECT_EQ(cluster.wait_for_primary("delhi"), "delhi-replica");
  ASSERT_TRUE(cluster.start_and_wait({"delhi"}));
  cluster.expect_records();
}

TEST(ChangingCluster, FinishesACommandWhenTheNodeThatWasAskedDies) {
  ChangingCluster cluster(city(), {"delhi"});
  ASSERT_TRUE(cluster.start_and_wait(kCity));
  ASSERT_NO_FATAL_FAILURE(cluster.write_records(100));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"rebalance", "--pause"}));
  const std::filesystem::path said = cluster.folder() / "said";
  Process command(cluster.distrikv({"shard", "add", "pune", "witness", "--fewer-copies"}), said);
  ASSERT_TRUE(eventually(kReadyTimeout, [&] { return !cluster.topology("delhi").at("moves").empty(); }));
  for (const std::string& node : kCity) cluster.kill(node);
  ASSERT_TRUE(cluster.start_and_wait(kCity));
  ASSERT_NO_FATAL_FAILURE(cluster.change({"rebalance", "--resume"}));
  // Half of the time for which it was told to try.
  EXPECT_EQ(command.wait(30s), 0) << read_file(said);
  cluster.expect_records();
}

TEST(ChangingCluster, TurnsAwayANodeThatWasRemovedWhileItWasDown) {
  const std::string node = "delhi-replica";
  ChangingCluster cluster(city(), {"witness"});
  ASSERT_TRUE(cluster.start_and_wait(kCity));
  cluster.kill(node);
  ASSERT_NO_FATAL_FAILURE(cluster.change({"node", "remove", node}));
  const auto expect_turned_away = [&] {
    std::filesystem::remove(cluster.log(node));
    cluster.start({node});
    EXPECT_TRUE(cluster.process(node).wait(kReadyTimeout).has_value()) << "it goes on";
    const std::string said = read_file(cluster.log(node));
    // It is told at its start; or later, where the others take long to answer.
    EXPECT_TRUE(said.find("the cluster has no node 'delhi-replica'") != std::string::npos ||
                said.find("the cluster has removed this node") != std::string::npos)
        << said;
  };
  expect_turned_away();
  cluster.ask_at_start(node, "witness");
  expect_turned_away();
  cluster.expect_all_well();
}

}  // namespace
}  // namespace dkv::e2e
