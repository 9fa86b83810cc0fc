// Large values in a cluster whose links pass 0.5 MB a second: each takes longer than a lease.
#include <memory>

#include "tests/e2e/namespaces.hpp"
#include "tests/e2e/shard_test.hpp"

namespace dkv::e2e {
namespace {

const std::vector<std::string> kLinkedNodes = {"node-1", "node-2", "node-3", "node-4", "node-5"};

class SlowLinks : public ShardTest {
 protected:
  SlowLinks() : ShardTest("shard-1", {"node-1", "node-4"}, "node-2") {}
  Cluster& cluster() override { return *cluster_; }

  void SetUp() override {
    try {
      cluster_ = std::make_unique<NamespaceCluster>();
    } catch (const NamespacesRefused& refused) {
      GTEST_SKIP() << refused.what();
    }
    if (const Finished slowed = change_link("node-1", "add"); slowed.code != 0)
      GTEST_SKIP() << "this kernel shapes no links: " << slowed.err;
    ASSERT_EQ(change_link("node-1", "delete").code, 0);
    start(kLinkedNodes, 1);
  }

  /// Of all that a node sends: as routers do it, the first bytes pass at any speed, and what waits for too
  /// long is dropped.
  Finished change_link(const std::string& node, const std::string& how) const {
    return cluster_->from_inside(node, [&] {
      return run({"tc", "qdisc", how, "dev", "eth0", "root", "tbf", "rate", "4mbit", "burst", "32kb",
                  "latency", "300ms"});
    });
  }
  void change_links(const std::string& how) const {
    for (const std::string& node : kLinkedNodes) ASSERT_EQ(change_link(node, how).code, 0) << node;
  }

  std::unique_ptr<NamespaceCluster> cluster_;
};

TEST_F(SlowLinks, LargeValuesMakeNobodyTakeOver) {
  const std::string leader = primary();
  const std::uint64_t epoch = cluster_->member_status(leader).at("epoch");
  change_links("add");
  for (const std::size_t mebibytes : {1U, 1U, 2U}) {
    padding_ = std::string(mebibytes << 20, 'p');
    write_all(std::to_string(mebibytes) + " MiB ");
    EXPECT_TRUE(becomes_in_sync());
  }
  EXPECT_EQ(cluster_->member_status(leader).at("epoch"), epoch) << "heartbeats pass";
  change_links("delete");
  expect_on_both("2 MiB ");
  EXPECT_EQ(primary(), leader);
}

}  // namespace
}  // namespace dkv::e2e
