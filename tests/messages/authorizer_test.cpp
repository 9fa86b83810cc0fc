#include "messages/authorizer.hpp"

#include <gtest/gtest.h>
#include <random>

namespace dkv {
namespace {

Caller caller_with(UserRole role, std::vector<Grant> grants = {}) {
  return std::make_shared<const User>(User{"someone", role, std::move(grants)});
}

TEST(Authorizer, EveryOperationNeedsAGrantOfItsKind) {
  const Caller reader = caller_with(UserRole::monitor, {{"app/", Access::read}});
  const Caller writer = caller_with(UserRole::user, {{"app/", Access::write}});
  for (const OpCode code : all_operations()) {
    EXPECT_EQ(authorize(reader, Operation{code, "app/x", ""}).has_value(), !kind_of(code).writes);
    EXPECT_TRUE(authorize(writer, Operation{code, "app/x", ""}));
    EXPECT_EQ(authorize(writer, Operation{code, "app", ""}).error().code, Errc::forbidden);
    EXPECT_FALSE(authorize(writer, Operation{code, "apple", ""}));
    EXPECT_TRUE(authorize(caller_with(UserRole::admin), Operation{code, "apple", ""}));
  }
}

TEST(Authorizer, OnlyTheOperationsOnLeasesEscapeThePrefixes) {
  const Caller reader = caller_with(UserRole::user, {{"", Access::read}});
  const Caller writer = caller_with(UserRole::user, {{"app/", Access::write}});
  for (std::uint8_t number = 1; number != 0; ++number) {
    const auto code = static_cast<OpCode>(number);
    const OperationKind& kind = kind_of(code);
    SCOPED_TRACE(int{number});
    const bool is_named_for_leases = kind.name.starts_with("lease_");
    const Operation foreign{code, "other/x", ""};
    EXPECT_EQ(authorize(writer, foreign).has_value(), is_named_for_leases);
    EXPECT_EQ(authorize(reader, foreign).has_value(), !kind.writes && !is_named_for_leases);
    EXPECT_EQ(is_on_lease(code), is_named_for_leases);
    EXPECT_EQ(std::ranges::count(all_operations(), code), kind.name.empty() || is_named_for_leases ? 0 : 1);
    EXPECT_TRUE(!kind.takes_lease || (kind.takes_ttl && kind.writes));
  }
}

TEST(Authorizer, APrefixNeedsOneGrantThatContainsIt) {
  const Caller reader = caller_with(UserRole::user, {{"app/a", Access::read}, {"app/b", Access::read}});
  const auto allows = [&](std::string_view prefix) {
    return authorize(reader, Operation{.key = prefix, .value = "", .is_prefix = true}).has_value();
  };
  EXPECT_TRUE(allows("app/a"));
  EXPECT_TRUE(allows("app/b/7"));
  EXPECT_FALSE(allows("app/"));
  EXPECT_FALSE(allows(""));
}

TEST(Authorizer, EveryRequestTypeNeedsItsRole) {
  const auto least_role = [](rpc::Type type, bool whole) {
    rpc::Request request;
    request.type = type;
    request.whole = whole;
    request.operations = {{OpCode::get, "k", ""}};
    request.scan = std::make_shared<rpc::Scan>();
    for (const UserRole role : {UserRole::user, UserRole::monitor, UserRole::admin}) {
      if (authorize(caller_with(role), request)) return name_of(role);
    }
    return std::string_view("nobody");
  };
  EXPECT_EQ(least_role(rpc::Type::topology, false), "user");
  EXPECT_EQ(least_role(rpc::Type::topology, true), "monitor");
  EXPECT_EQ(least_role(rpc::Type::status, false), "monitor");
  for (const rpc::Type type :
       {rpc::Type::operations, rpc::Type::scan, rpc::Type::control, rpc::Type::maintenance})
    EXPECT_EQ(least_role(type, false), "admin");
  EXPECT_EQ(least_role(rpc::Type::error, false), "nobody");
}

TEST(Authorizer, AReleaseNeedsAnyWriteGrant) {
  rpc::Request request;
  request.type = rpc::Type::release;
  EXPECT_TRUE(authorize(caller_with(UserRole::user, {{"a/", Access::write}}), request));
  EXPECT_FALSE(authorize(caller_with(UserRole::monitor, {{"", Access::read}}), request));
}

TEST(Authorizer, AnAllowedScanContainsOnlyGrantedKeys) {
  std::vector<std::string> texts{""};
  for (std::size_t i = 0; texts[i].size() < 3; ++i) {
    for (const char c : {'\0', 'a', 'b', '\xff'}) texts.push_back(texts[i] + c);
  }
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): repeatable
  const auto any = [&] { return texts[random() % (random() % 2 == 0 ? 5 : texts.size())]; };
  std::size_t allowed = 0;
  for (int round = 0; round < 5'000; ++round) {
    const std::string prefix = any();
    const Caller reader = caller_with(UserRole::user, {{prefix, Access::read}});
    EXPECT_TRUE(authorize(reader, KeyRange{prefix, behind_prefix(prefix)}, Access::read));
    EXPECT_FALSE(authorize(reader, KeyRange{prefix, behind_prefix(prefix)}, Access::write));
    const KeyRange range{any(), any()};
    const bool down = round % 2 == 0;
    rpc::Request request;
    request.type = rpc::Type::scan;
    request.scan = std::make_shared<rpc::Scan>(
        rpc::Scan{ShardId{1}, down ? range.high : range.low, down ? range.low : range.high, down});
    if (!authorize(reader, request)) continue;
    ++allowed;
    for (const std::string& key : texts) {
      const bool is_in_range = key >= range.low && (range.high.empty() || key < range.high);
      ASSERT_TRUE(!is_in_range || key.starts_with(prefix)) << "round " << round;
    }
  }
  EXPECT_GT(allowed, 500U);
}

TEST(Authorizer, AWatchMustStayWithinAGrant) {
  const Caller reader = caller_with(UserRole::user, {{"app/", Access::read}});
  EXPECT_TRUE(authorize_watch(reader, "app/"));
  EXPECT_TRUE(authorize_watch(reader, "app/x"));
  EXPECT_FALSE(authorize_watch(reader, "app"));
  EXPECT_FALSE(authorize_watch(reader, ""));
}

TEST(RpcRequest, CarriesAUserButNeverItsCaller) {
  rpc::Control command{rpc::ControlAction::add_user, "", ""};
  command.user = {
      "app", UserRole::monitor, {{"\xff", Access::write}}, std::string(32, 'h'), std::string(40, 'k')};
  rpc::Request request;
  request.type = rpc::Type::control;
  request.control = std::make_shared<rpc::Control>(command);
  request.caller = caller_with(UserRole::admin);
  std::uint64_t id = 0;
  const auto decoded = rpc::decode_request(rpc::encode(request), id);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(*decoded->control, command);
  EXPECT_EQ(decoded->caller, nullptr);
}

}  // namespace
}  // namespace dkv
