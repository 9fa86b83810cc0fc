#include "actors/member/shard_view.hpp"

#include <gtest/gtest.h>

namespace dkv::test {
namespace {

TEST(ShardView, NamesANodeThatWasRemovedSinceItsReport) {
  ShardView view;
  view.topology = std::make_shared<const Topology>();
  EXPECT_EQ(view.node_name(NodeId{4}), "removed node 4");
}

}  // namespace
}  // namespace dkv::test
