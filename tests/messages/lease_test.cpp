#include <gtest/gtest.h>

#include "messages/authorizer.hpp"
#include "messages/content_type.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/transactions.hpp"
#include "tests/messages/expect_equal.hpp"
#include "tests/messages/vector_json.hpp"

namespace dkv::test {
namespace {

constexpr LeaseId kSomeLease{SlotId{8113}, {Epoch{7}, Seq{1042}}, 15'000};

TEST(LeaseId, HasExactlyOneText) {
  EXPECT_EQ(to_string(kSomeLease), "8113-7-1042-15000");
  for (const LeaseId& lease : {kSomeLease, LeaseId{{}, {}, kMinLeaseMs},
                               LeaseId{SlotId{16383}, {Epoch{UINT64_MAX}, Seq{UINT64_MAX}}, kMaxLeaseMs}}) {
    EXPECT_EQ(parse_lease(to_string(lease)), lease);
    Operation put{OpCode::put, "k", "v"};
    put.attach(lease);
    EXPECT_EQ(put.lease(), lease);
    EXPECT_TRUE(check(put, 1));
  }
  for (const char* text :
       {"", "1", "1-1-1", "1-1-1-", "1-1-1-2000-1", "01-1-1-2000", "1--1-2000", "16384-1-1-2000",
        "1-1-1-1999", "1-1-1-86400001", "1-1-1-2000 ", "1-18446744073709551616-1-2000"})
    EXPECT_EQ(parse_lease(text), std::nullopt) << text;
}

TEST(LeaseRecords, MigrateWithTheirSlotAndSurviveAnIntent) {
  EXPECT_EQ(record_kind(lease_key(kSomeLease)), RecordKind::lease);
  EXPECT_EQ(record_slot(lease_key(kSomeLease)), 8113);
  EXPECT_EQ(record_kind(marker_key(300, "k")), RecordKind::marker);
  EXPECT_EQ(record_slot(marker_key(300, "k")), 300);
  const std::string value = encode(Marker{kSomeLease, "a key"});
  EXPECT_EQ(decode_marker(value).value().key, "a key");
  EXPECT_EQ(decode_marker(value).value().lease, kSomeLease);
  const Intent intent{.writes = std::vector(kMaxOperations, PlannedWrite{.key = "k", .lease = kSomeLease})};
  EXPECT_EQ(decode_intent(encode(intent)).value(), intent);
}

TEST(LeaseOperation, IsRefusedIfMalformed) {
  const auto granting = [](Ttl ttl) {
    return Operation{.code = OpCode::lease_grant, .key = "k", .value = {}, .ttl = ttl};
  };
  const auto attaching = [](OpCode code, const LeaseId& lease) {
    Operation operation{code, "k", {}};
    operation.attach(lease);
    return operation;
  };
  const std::string key = lease_key(kSomeLease);
  for (const Operation& operation :
       {granting({}), granting({Ttl::Kind::limited, kMinLeaseMs - 1}),
        granting({Ttl::Kind::limited, kMaxLeaseMs + 1}), attaching(OpCode::put, {}),
        attaching(OpCode::put, {SlotId{16384}, {}, 2000}), attaching(OpCode::increment, kSomeLease),
        Operation{OpCode::lease_renew, "k", {}}, Operation{OpCode::put, key, {}},
        Operation{OpCode::get, key, {}}})
    EXPECT_EQ(check(operation, 1).error().code, Errc::bad_request);
}

TEST(LeaseOperation, NeedsAnyWriteGrant) {
  const auto caller = [](Access access) {
    return std::make_shared<const User>(User{"ada", UserRole::user, {{"app/", access}}});
  };
  for (const OpCode code :
       {OpCode::lease_grant, OpCode::lease_renew, OpCode::lease_revoke, OpCode::lease_check}) {
    EXPECT_TRUE(authorize(caller(Access::write), Operation{code, "k", {}}));
    EXPECT_FALSE(authorize(caller(Access::read), Operation{code, "app/k", {}}));
  }
}

TEST(LeaseOperation, AgreesWithItsVector) {
  const std::map<std::string, OpCode> codes{
      {"put", OpCode::put},           {"touch", OpCode::touch},         {"grant", OpCode::lease_grant},
      {"renew", OpCode::lease_renew}, {"revoke", OpCode::lease_revoke}, {"check", OpCode::lease_check}};
  ASSERT_EQ(vectors().at("lease_requests").size(), codes.size());
  for (const auto& vector : vectors().at("lease_requests")) {
    const OpCode code = codes.at(vector.at("op"));
    const LeaseId lease = parse_lease(vector.value("lease", "")).value_or(LeaseId{});
    const std::string key = vector.value("key", lease_key(lease));
    const std::string value = vector.value("value", "");
    rpc::Request request;
    request.request_id = 1;
    Operation& operation = request.operations.emplace_back(Operation{code, key, value});
    if (code == OpCode::lease_grant) operation.ttl = {Ttl::Kind::limited, vector.at("ttl_ms")};
    if (!is_on_lease(code)) operation.attach(lease);
    operation.set_lease_owner(vector.at("owner"));
    const std::string bytes = from_hex(vector.at("hex"));
    EXPECT_EQ(to_hex(rpc::encode(request)), to_hex(bytes));
    std::uint64_t id = 0;
    const rpc::Request decoded = rpc::decode_request(bytes, id).value();
    expect_equal(decoded, request);
    EXPECT_EQ(decoded.operations.at(0).lease_slot, operation.lease_slot);
  }
}

TEST(LeaseOfAKey, TravelsWithTheContentType) {
  std::vector<OperationResult> results(2);
  results[0].ttl_ms = results[1].ttl_ms = kSomeLease.ttl_ms;
  results[0].lease_id = std::make_shared<const std::string>(to_string(kSomeLease));
  part_types(results, {0, 1});
  const auto reply = rpc::decode_reply(rpc::encode(rpc::Reply{1, results}), std::vector(4, OpCode::get));
  results = std::get<std::vector<OperationResult>>(reply.value().body);
  join_types(results, {0, 1});
  EXPECT_EQ(results.at(0).lease(), to_string(kSomeLease));
  EXPECT_EQ(results.at(1).lease(), "");
}

TEST(LeaseStatus, IsSentWithTheDisk) {
  NodeStatus status;
  status.security = open_node_status();
  status.disk.emplace();
  status.members.emplace_back().key_leases = {1, 2, 3};
  EXPECT_EQ(std::get<NodeStatus>(rpc::decode_reply(rpc::encode(rpc::Reply{1, status}), {}).value().body),
            status);
}

}  // namespace
}  // namespace dkv::test
