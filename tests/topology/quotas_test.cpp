#include <gtest/gtest.h>

#include "messages/reserved/keys.hpp"
#include "tests/actors/conversation.hpp"
#include "topology/access/access_control.hpp"
#include "topology/codec.hpp"
#include "topology/plan/quota_plan.hpp"

namespace dkv {
namespace {

class QuotaCommands : public ::testing::Test {
 protected:
  QuotaCommands() : now_(*test::one_shard()) {
    now_.name = "c";
    now_.change = 7;
    now_.keepers = {{test::kPrimaryNode, 11, 1}};
    now_.transactions = now_.resilience = true;
  }
  static rpc::Control command(rpc::ControlAction action, Quota quota) {
    return {.action = action, .shard = {}, .node = {}, .quota = std::move(quota)};
  }
  /// The refusal, or nothing. Also checks the encoding, and that a repeated command changes nothing.
  std::string run(const rpc::Control& wanted) {
    auto step = next_step(now_, wanted, {});
    if (!step) return step.error().message;
    if (!step->change) return "";
    step->change->id = 100 + now_.version;
    now_ = successor_of(now_, 200 + now_.version);
    EXPECT_TRUE(make_change(now_, *step->change));
    EXPECT_FALSE(next_step(now_, wanted, {})->change);
    EXPECT_EQ(*decode_topology(encode(now_)), now_);
    return "";
  }
  std::string set(Quota quota) { return run(command(rpc::ControlAction::set_quota, std::move(quota))); }
  std::string remove(const std::string& prefix) {
    return run(command(rpc::ControlAction::remove_quota, {prefix}));
  }

  Topology now_;
};

TEST_F(QuotaCommands, KeepOneQuotaForEachPrefixInOrder) {
  const std::vector<Quota> all{
      {"", 9}, {"a/", 2, true}, {"a/b", 3}, {std::string("\xff\0", 2), kMaxQuotaBytes}};
  for (const Quota& quota : {all[3], Quota{"a/", 1}, all[0], all[2], all[1]}) EXPECT_EQ(set(quota), "");
  EXPECT_EQ(now_.quotas, all);
  EXPECT_EQ(remove("a"), "");
  EXPECT_EQ(remove("a/"), "");
  EXPECT_EQ(now_.quotas, (std::vector{all[0], all[2], all[3]}));
}

TEST_F(QuotaCommands, RefuseWhatExceedsALimit) {
  for (const Quota& quota : {Quota{"a", 0}, Quota{"a", kMaxQuotaBytes + 1}, Quota{std::string(481, 'a'), 1},
                             Quota{std::string(kReservedPrefix), 1}})
    EXPECT_NE(set(quota), "");
  for (std::size_t i = 1; i < kMaxQuotas; ++i) now_.quotas.push_back({std::to_string(1000 + i), 1});
  EXPECT_EQ(set({std::string(480, 'a'), 1}), "");
  EXPECT_NE(set({"b", 1}).find("at most 256"), std::string::npos);
  EXPECT_EQ(set({"1001", 2}), "");
}

TEST_F(QuotaCommands, OtherChangesKeepQuotasAndClientsSeeNone) {
  ASSERT_EQ(set({"a/", 1}), "");
  EXPECT_EQ(run({rpc::ControlAction::set_min_in_sync, "", "", {}, 1}), "");
  EXPECT_EQ(run({rpc::ControlAction::set_min_in_sync, "", ""}), "");
  EXPECT_EQ(run({rpc::ControlAction::limit_moves, "", "", {}, 5}), "");
  EXPECT_EQ(now_.quotas, (std::vector<Quota>{{"a/", 1}}));
  EXPECT_TRUE(decode_topology(encode_for_clients(now_))->quotas.empty());
}

TEST_F(QuotaCommands, TravelAsRequestsAndAppearInTheAuditLog) {
  rpc::Request request;
  request.type = rpc::Type::control;
  request.control =
      std::make_shared<const rpc::Control>(command(rpc::ControlAction::set_quota, {"a\n", 7, true}));
  std::uint64_t id = 0;
  EXPECT_EQ(*rpc::decode_request(rpc::encode(request), id)->control, *request.control);
  EXPECT_EQ(command_line_of(*request.control), R"(quota set "a\x0a" 7 --evict)");
}

}  // namespace
}  // namespace dkv
