#include "gateway/server/node/layout.hpp"

#include <filesystem>
#include <gtest/gtest.h>
#include <memory>
#include <unistd.h>

#include "gateway/common/folder/saved_state.hpp"
#include "topology/generate.hpp"
#include "topology/toml.hpp"

namespace dkv {
namespace {

TEST(NodeLayout, SavesARemovalButNotATopologyThatHasForgottenTheNode) {
  const std::string path = ::testing::TempDir() + "distrikv-layout-" + std::to_string(::getpid());
  Topology without = *parse_topology(*generate_toml({.shards = 1, .base = "127.0.0.2"}), "test.toml");
  without.transactions = without.resilience = without.format_8 = without.format_9 = true;
  without.version = without.change = without.layout = 5;
  for (Keeper& keeper : without.keepers) keeper.incarnation = keeper.since = 1;
  const NodeId self{99};
  const auto joined = std::make_shared<Topology>(without);
  joined->nodes.push_back({self, "late", "h:1", "h:2", "h:3", "h:4", "h:5"});
  const auto data = DataFolder::take(path, "late", without.id);
  ASSERT_TRUE(data);
  Layout layout(*data, self, joined, {});
  const auto version_after_saving = [&](const Topology& topology) {
    layout.save(topology);
    return read_saved_state(path).value().chosen->version;
  };

  EXPECT_EQ(version_after_saving(*joined), 5U);
  without.version = 6;
  EXPECT_EQ(version_after_saving(without), 5U);
  without.removed_nodes = {self};
  EXPECT_EQ(version_after_saving(without), 6U);
  std::filesystem::remove_all(path);
}

}  // namespace
}  // namespace dkv
