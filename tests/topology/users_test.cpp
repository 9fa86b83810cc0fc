#include <gtest/gtest.h>

#include "messages/admin/backup.hpp"
#include "tests/actors/conversation.hpp"
#include "topology/access/access_control.hpp"
#include "topology/access/token_expiry.hpp"
#include "topology/codec.hpp"
#include "topology/plan/user_plan.hpp"

namespace dkv {
namespace {

User user_named(const std::string& name, UserRole role = UserRole::user, std::vector<Grant> grants = {}) {
  User user{name, role, std::move(grants)};
  set_token(user, "token of " + name);
  return user;
}

class UserCommands : public ::testing::Test {
 protected:
  UserCommands() : now_(*test::one_shard()) {
    now_.name = "c";
    now_.change = 7;
    now_.keepers = {{test::kPrimaryNode, 11, 1}};
  }
  /// The refusal, or nothing. Also checks that a repeated command changes nothing.
  std::string run(rpc::ControlAction action, User user) {
    rpc::Control command{action, "", ""};
    command.user = std::move(user);
    auto step = next_user_step(now_, command, admin_);
    if (!step) return step.error().message;
    if (!step->change) return "";
    step->change->id = 100 + now_.version;
    now_ = successor_of(now_, 200 + now_.version);
    EXPECT_TRUE(make_change(now_, *step->change));
    EXPECT_FALSE(next_user_step(now_, command, admin_)->change);
    return "";
  }
  bool is_refused(rpc::ControlAction action, User user, std::string_view why) {
    return run(action, std::move(user)).find(why) != std::string::npos;
  }

  const User admin_ = user_named("admin", UserRole::admin);
  Topology now_;
};

TEST_F(UserCommands, TheFirstStoresTheAdminTooAndClientsSeeNeither) {
  const User app = user_named("app", UserRole::user, {{"a/", Access::read}});
  EXPECT_EQ(run(rpc::ControlAction::add_user, app), "");
  EXPECT_EQ(now_.users, (std::vector{admin_, app}));
  const std::string bytes = encode(now_);
  EXPECT_EQ(*decode_topology(bytes), now_);
  EXPECT_FALSE(decode_topology(bytes.substr(0, bytes.size() - 1)));
  EXPECT_TRUE(decode_topology(encode_for_clients(now_))->users.empty());
}

TEST_F(UserCommands, RefuseWhatWouldMisleadOrLockOut) {
  using rpc::ControlAction;
  ASSERT_EQ(run(ControlAction::add_user, user_named("app", UserRole::user, {{"a/", Access::write}})), "");
  User twin = user_named("other");
  twin.name = "app";
  EXPECT_TRUE(is_refused(ControlAction::add_user, twin, "already exists"));
  twin = admin_;
  twin.name = "twin";
  EXPECT_TRUE(is_refused(ControlAction::add_user, twin, "token of its own"));
  EXPECT_TRUE(is_refused(ControlAction::add_user, user_named(std::string(kNodeUserName)), "user name"));
  EXPECT_TRUE(is_refused(ControlAction::grant, {"nobody"}, "no user"));
  EXPECT_TRUE(is_refused(ControlAction::revoke, {"app", UserRole::user, {{"a/b"}}}, "shorter prefix"));
  EXPECT_TRUE(is_refused(ControlAction::revoke, {"admin", UserRole::user, {{"a/"}}}, "is an admin"));
  EXPECT_TRUE(is_refused(ControlAction::revoke, {"admin", UserRole::admin}, "last admin"));
  EXPECT_TRUE(is_refused(ControlAction::remove_user, {"admin"}, "last admin"));
}

TEST_F(UserCommands, AGrantWidensItsPrefixAndARevocationRemovesAllBelow) {
  using rpc::ControlAction;
  ASSERT_EQ(run(ControlAction::add_user, user_named("app", UserRole::user, {{"b"}, {"a/1", Access::write}})),
            "");
  ASSERT_EQ(run(ControlAction::grant, {"app", UserRole::monitor, {{"a/2"}, {"b", Access::write}}}), "");
  EXPECT_EQ(now_.users.back().role, UserRole::monitor);
  ASSERT_EQ(run(ControlAction::revoke, {"app", UserRole::monitor, {{"a/"}}}), "");
  EXPECT_EQ(now_.users.back(), user_named("app", UserRole::user, {{"b", Access::write}}));
}

User expiring(User user, std::uint64_t time) {
  user.expires_at_s = time;
  return user;
}

TEST_F(UserCommands, AnExpiryNeedsFormatEightAndAnAdminWithoutOne) {
  using rpc::ControlAction;
  const User guest = expiring(user_named("guest", UserRole::admin), 1000);
  ASSERT_EQ(run(ControlAction::add_user, guest), "");
  EXPECT_EQ(*decode_topology(encode(now_)), now_);
  EXPECT_TRUE(is_refused(ControlAction::remove_user, {"admin"}, "never expires"));
  EXPECT_TRUE(is_refused(ControlAction::revoke, {"admin", UserRole::admin}, "never expires"));
  EXPECT_TRUE(is_refused(ControlAction::rotate_token, expiring(admin_, 1000), "never expires"));

  Topology older = now_;
  older.format_8 = older.format_9 = false;
  EXPECT_FALSE(decode_topology(encode(older))) << "format 7 has no expiries";
}

TEST(TokenExpiry, FollowsTheClockInBothDirections) {
  std::uint64_t now = 99;
  AccessControl access(SecurityMode::require, {{new_key()}, user_named("admin", UserRole::admin), "", ""}, {},
                       [&now] { return now; });
  access.set_users({expiring(user_named("a"), 100), expiring(user_named("b"), 200), user_named("c")}, true);
  const Caller a = *access.by_token("token of a");
  auto changes_at = [&, seen = access.generation()](std::uint64_t time) mutable {
    now = time;
    const std::uint64_t generation = access.generation();
    return std::exchange(seen, generation) != generation;
  };
  EXPECT_FALSE(changes_at(99));
  EXPECT_TRUE(changes_at(100));
  EXPECT_EQ(access.by_token("token of a").error().code, Errc::unauthenticated);
  EXPECT_EQ(access.refresh(a).error().code, Errc::unauthenticated);
  EXPECT_TRUE(access.by_token("token of b"));
  EXPECT_FALSE(changes_at(199));
  EXPECT_TRUE(changes_at(kLatestExpiry));
  EXPECT_FALSE(access.by_token("token of b"));
  EXPECT_TRUE(access.by_token("token of c"));
  EXPECT_TRUE(changes_at(50));
  EXPECT_TRUE(access.refresh(a));
  EXPECT_TRUE(changes_at(100)) << "a token expires again after the clock was corrected";
}

class Authentication : public ::testing::Test {
 protected:
  const KeyPair node_key_ = new_key();
  std::vector<std::string> lines_;
  AccessControl access_{SecurityMode::require,
                        {{node_key_}, user_named("admin", UserRole::admin), "", ""},
                        [this](bool, const std::string& line) { lines_.push_back(line); }};
};

TEST_F(Authentication, TheFirstTokenIsAnAdminOnlyOnceTheClusterIsKnownToHaveNoUsers) {
  EXPECT_EQ((*access_.by_token("token of admin"))->role, UserRole::monitor);
  EXPECT_EQ(access_.by_token("wrong").error().code, Errc::unavailable);
  access_.set_users({}, true);
  const Caller admin = *access_.by_token("token of admin");
  EXPECT_EQ(admin->role, UserRole::admin);
  const std::uint64_t before = access_.generation();
  access_.set_users({user_named("root", UserRole::admin)}, true);
  EXPECT_NE(access_.generation(), before);
  EXPECT_EQ(access_.refresh(admin).error().code, Errc::unauthenticated);
  EXPECT_EQ((*access_.by_key(key_of_token("token of root").public_key))->name, "root");
  EXPECT_TRUE(is_node(*access_.by_key(node_key_.public_key)));
}

TEST_F(Authentication, TheAuditLogBoundsRefusalsAndEscapesItsArguments) {
  for (int i = 0; i < 1'000; ++i) access_.log_refusal("rpc", "127.0.0.1", "wrong key");
  EXPECT_LE(lines_.size(), 40U);
  EXPECT_EQ(access_.refusals(), 1'000U);
  rpc::Control command{rpc::ControlAction::add_user, "", ""};
  command.user = user_named("app", UserRole::user, {{"a\n\"", Access::write}});
  access_.log_command(*access_.by_token("token of admin"), "127.0.0.1", command);
  EXPECT_EQ(lines_.back(), R"(audit: user admin at 127.0.0.1 sent: user add "app" write "a\x0a\x22")");
}

TEST_F(Authentication, TheAuditLogHasEachBackupAndCompactionOnce) {
  const Caller admin = *access_.by_token("token of admin");
  const auto ask = [&](std::uint64_t run) {
    const rpc::Maintenance request{ShardId{1}, rpc::Service::backup, backup::encode(backup::Query{run})};
    access_.log_maintenance(admin, "127.0.0.1", request, "s");
  };
  for (std::uint64_t i = 0; i < 100; ++i) ask(i % 2);
  EXPECT_EQ(lines_, std::vector<std::string>(2, "audit: user admin at 127.0.0.1 sent: backup"));
  for (int i = 0; i < 100; ++i)
    access_.log_maintenance(admin, "127.0.0.1", {ShardId{1}, rpc::Service::compact, "\x91\x07"}, "s");
  EXPECT_EQ(lines_.size(), 3U);
  EXPECT_EQ(lines_.back(), R"(audit: user admin at 127.0.0.1 sent: compact "s")");
  for (std::uint64_t run = 2; run < 102; ++run) ask(run);
  EXPECT_EQ(lines_.size(), 103U);
}

TEST(ClientIds, BelongToTheirUser) {
  const Caller one = std::make_shared<const User>(user_named("one"));
  const Caller rotated = std::make_shared<const User>(User{"one"});
  EXPECT_EQ(scoped_client_id(one, 7), scoped_client_id(rotated, 7));
  EXPECT_NE(scoped_client_id(one, 7), scoped_client_id(std::make_shared<const User>(User{"two"}), 7));
  EXPECT_NE(scoped_client_id(one, 7), 7U);
  EXPECT_EQ(scoped_client_id(one, 0), 0U);
  EXPECT_EQ(scoped_client_id(nullptr, 7), 7U);
}

}  // namespace
}  // namespace dkv
