// Data folders are lost, emptied in part, or put back from older copies, and what was acknowledged is still
// there: as long as one whole copy is left, its shard goes on with that one.
#include "messages/limits.hpp"
#include "tests/e2e/shard_test.hpp"

namespace dkv::e2e {
namespace {

/// kill -9, and the folder is gone.
void lose_folder(Cluster& cluster, const std::string& node) {
  cluster.kill(node);
  cluster.wipe(node);
}

/// The command is refused until the nodes have noticed the loss.
bool rebuilds_keepers(Cluster& cluster, const std::string& node) {
  return eventually(kReadyTimeout, [&] {
    return run({program("distrikv"), "rebuild-keepers", "--yes", "--node", cluster.rpc(node)}, {}).code == 0;
  });
}

/// A shard whose keepers are elsewhere.
class Folders : public City {
 protected:
  void SetUp() override { start(kCity, 10); }

  std::uint64_t topology_version() { return cluster_.status("witness").at("topology_version"); }
  void put_back(const std::string& node, const std::filesystem::path& copy) {
    std::filesystem::remove_all(cluster_.data(node));
    std::filesystem::copy(copy, cluster_.data(node), std::filesystem::copy_options::recursive);
  }
};

TEST_F(Folders, WritesOfANewPrimaryOutliveALostKeeper) {
  write_all("old ");
  const std::string before = primary();
  cluster_.kill(before);
  write_all("new ");
  lose_folder(cluster_, "witness");
  cluster_.start({"witness", before});
  ASSERT_TRUE(rebuilds_keepers(cluster_, "witness"));
  expect_on_both("new ");
  for (const std::string& node : kCity) cluster_.kill(node);
  cluster_.start(kCity);
  expect_on_both("new ");
}

TEST_F(Folders, AReplicaPutBackFromAnOlderCopyIsNotInSyncBeforeItHasTheRest) {
  write_all("old ");
  const std::string leader = primary();
  const std::string older = replica();
  ASSERT_TRUE(cluster_.wait_until_level(leader, older, shard_));
  cluster_.kill(older);
  const std::filesystem::path copy = cluster_.folder() / "copy";
  std::filesystem::copy(cluster_.data(older), copy, std::filesystem::copy_options::recursive);
  cluster_.start({older});
  ASSERT_TRUE(cluster_.wait_until_ready({older}));
  ASSERT_TRUE(becomes_in_sync());
  // A replica that has synced everything before the primary looks stays in sync. This gap takes a pull for
  // each key, and the replica acknowledges after the first.
  padding_.assign(kMaxPullBytes, '.');
  write_all("new ");
  ASSERT_TRUE(becomes_in_sync());
  const std::uint64_t version = topology_version();
  cluster_.kill(older);
  put_back(older, copy);
  cluster_.start({older});
  expect_on_both("new ");
  EXPECT_TRUE(eventually(kReadyTimeout, [&] { return topology_version() >= version + 2 && is_in_sync(); }))
      << "it is dropped, and admitted anew";
  cluster_.kill(leader);
  expect_all("new ");
}

TEST_F(Folders, AnEmptyCopyAnswersNobodyWhileItsPrimaryIsAway) {
  write_all("kept ");
  const std::string leader = primary();
  const std::string emptied = replica();
  lose_folder(cluster_, emptied);
  cluster_.kill(leader);
  cluster_.start({emptied});
  ASSERT_TRUE(eventually(kReadyTimeout, [&] {
    return HttpClient(2s).once(cluster_.http(emptied), "GET", "/v1/status").status == 200 &&
           cluster_.member_status(emptied).at("state") != "starting";
  }));
  const HttpResponse got = read(emptied, keys_[0]);
  EXPECT_EQ(got.status, 503) << got.body;
  const HttpResponse scanned = HttpClient(20s).once(cluster_.http(emptied), "GET", "/v1/kv?read=replica");
  EXPECT_EQ(scanned.status, 503) << scanned.body;
  cluster_.start({leader});
  expect_on_both("kept ");
}

/// Two machines, the most common small cluster: one keeper, beside the first primary.
class TwoNodes : public ShardTest {
 protected:
  TwoNodes() : ShardTest("delhi", {"delhi", "delhi-replica"}, "delhi-replica") {}
  Cluster& cluster() override { return cluster_; }
  void SetUp() override { start(members_, 10); }

  Cluster cluster_{city({"delhi", "delhi-replica"}, {"delhi"}, {"delhi-replica"})};
};

TEST_F(TwoNodes, TheWholeCopyLeadsOnWhenThePrimaryAndOnlyKeeperLosesItsFolder) {
  write_all("kept ");
  lose_folder(cluster_, "delhi");
  cluster_.start({"delhi"});
  ASSERT_TRUE(rebuilds_keepers(cluster_, "delhi-replica"));
  expect_on_both("kept ");
  write_all("new ");
  expect_on_both("new ");
}

TEST_F(TwoNodes, APrimaryServesOnWhenItsReplicaAndOnlyKeeperLosesItsFolder) {
  ASSERT_EQ(run({program("distrikv"), "failover", "delhi", "--node", cluster_.rpc("delhi")}, {}).code, 0);
  ASSERT_EQ(primary(), "delhi-replica");
  write_all("kept ");
  lose_folder(cluster_, "delhi");
  cluster_.start({"delhi"});
  ASSERT_TRUE(rebuilds_keepers(cluster_, "delhi-replica"));
  expect_on_both("kept ");
  write_all("new ");
  expect_on_both("new ");
}

/// Each of three machines has a copy and a keeper.
class ThreeKeepers : public ShardTest {
 protected:
  ThreeKeepers() : ShardTest("delhi", {"delhi", "agra", "pune"}, "pune") {}
  Cluster& cluster() override { return cluster_; }
  void SetUp() override { start(members_, 10); }

  Finished distrikv(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), program("distrikv"));
    arguments.insert(arguments.end(), {"--node", cluster_.rpc("pune")});
    return run(arguments, {});
  }
  bool all_is_well() {
    return eventually(kReadyTimeout,
                      [&] { return distrikv({"status"}).out.find("All is well") != std::string::npos; });
  }

  Cluster cluster_{city(members_, members_, {"agra", "pune"})};
};

TEST_F(ThreeKeepers, DisksCanBeReplacedOneAfterTheOtherWhenAllIsWell) {
  write_all("kept ");
  for (const std::string& node : members_) {
    ASSERT_TRUE(all_is_well()) << distrikv({"status"}).out;
    lose_folder(cluster_, node);
    cluster_.start({node});
  }
  ASSERT_TRUE(all_is_well()) << distrikv({"status"}).out;
  expect_all("kept ");
  write_all("new ");
}

TEST_F(ThreeKeepers, OneWholeCopyIsEnoughWhenTheOtherDisksAreLost) {
  write_all("kept ");
  ASSERT_TRUE(all_is_well()) << distrikv({"status"}).out;
  lose_folder(cluster_, "delhi");
  lose_folder(cluster_, "agra");
  cluster_.start({"delhi", "agra"});
  ASSERT_TRUE(rebuilds_keepers(cluster_, "pune"));
  expect_all("kept ");
  write_all("new ");
  EXPECT_TRUE(all_is_well()) << distrikv({"status"}).out;
}

TEST_F(ThreeKeepers, OneWholeCopyGoesOnAloneOnceAnOperatorGivesUpTheOthers) {
  write_all("kept ");
  ASSERT_TRUE(all_is_well()) << distrikv({"status"}).out;
  for (const std::string& node : members_) cluster_.kill(node);
  cluster_.start({"pune"});
  const std::string command = "distrikv recover --lost ";
  Finished status;
  EXPECT_TRUE(eventually(kReadyTimeout,
                         [&] {
                           status = distrikv({"status", "--timeout", "1"});
                           return status.out.find(command) != std::string::npos;
                         }))
      << status.out << status.err;
  EXPECT_EQ(status.code, 3);
  EXPECT_EQ(distrikv({"promote", "delhi", "--to", "pune", "--give-up-missing"}).code, 2) << "only told";
  const Finished forced =
      distrikv({"promote", "delhi", "--to", "pune", "--force", "--yes", "--give-up-missing"});
  ASSERT_EQ(forced.code, 0) << forced.out << forced.err;
  expect_all("kept ");
  write_all("new ");
  // Machines that replace the others.
  for (const std::string node : {"delhi", "agra"}) cluster_.wipe(node);
  cluster_.start({"delhi", "agra"});
  EXPECT_TRUE(all_is_well()) << distrikv({"status"}).out;
  expect_all("new ");
}

/// What was written first is in the stores alone.
class TrimmedLogs : public ThreeKeepers {
 protected:
  void SetUp() override {
    cluster_.set_options({"--memtable", "1MiB", "--log-segment", "1MiB", "--log-retain", "0"});
    padding_ = std::string(60'000, '.');
    start(members_, 60);
  }
};

TEST_F(TrimmedLogs, AnEmptiedPrimaryOverwritesNoWholeCopy) {
  write_all("kept ");
  ASSERT_TRUE(all_is_well()) << distrikv({"status"}).out;
  const std::string emptied = primary();
  EXPECT_EQ(cluster_.stop(emptied), 0);
  const std::filesystem::path folder = cluster_.data(emptied) / "shard-delhi";
  ASSERT_TRUE(std::filesystem::exists(folder / "incarnation"));
  for (const auto& entry : std::filesystem::directory_iterator(folder)) {
    if (entry.path().filename() != "incarnation") std::filesystem::remove_all(entry.path());
  }
  cluster_.start({emptied});
  expect_all("kept ");
  EXPECT_TRUE(all_is_well()) << distrikv({"status"}).out;
  expect_all("kept ");
}

}  // namespace
}  // namespace dkv::e2e
