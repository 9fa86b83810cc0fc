// /v1/leases and the parameter `lease`. tests/system/test_lease_api.py has the tests with real shards.
#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using HttpLeases = ServerTest;

TEST_F(HttpLeases, ANewLeaseIsInTheSlotOfItsKey) {
  const std::string key = key_of_shard("mumbai");
  const Response created = ask("POST", "/v1/leases?ttl=1m&key=" + key);
  ASSERT_EQ(created.status, 201);
  EXPECT_EQ(parse_lease(created.body).value().slot, slot_of(key));
  EXPECT_EQ(created.header("location"), "/v1/leases/" + created.body);
  EXPECT_EQ(created.header("x-ttl-ms"), "60000");
}

TEST_F(HttpLeases, ALeaseWithoutAKeyAvoidsVolatileShards) {
  backend.topology.shards.front().store = StoreKind::memory;
  for (int i = 0; i < 20; ++i) EXPECT_EQ(ask("POST", "/v1/leases?ttl=2s").header("x-shard"), "mumbai");
}

TEST_F(HttpLeases, MistakesNameTheirCauseAndReachNoShard) {
  const std::tuple<const char*, const char*, const char*> mistakes[] = {
      {"POST", "/v1/leases", "'ttl' is missing"},
      {"POST", "/v1/leases?ttl=1999ms", "2s to 24h"},
      {"POST", "/v1/leases?ttl=25h", "2s to 24h"},
      {"POST", "/v1/leases?ttl=forever", "2s to 24h"},
      {"POST", "/v1/leases?ttl=2s&key=", "'key' is empty"},
      {"POST", "/v1/leases/", "id is empty"},
      {"POST", "/v1/leases/1-1-1-2000?ttl=5s", "parameter"},
      {"DELETE", "/v1/leases/nonsense", "malformed"},
      {"GET", "/v1/leases?limit=501", "from 1 to 500"},
      {"GET", "/v1/leases?cursor=x", "malformed"},
      {"GET", "/v1/leases/", "id is empty"},
      {"POST", "/v1/revoke-lease/1-1-1-2000?now=", "true or false"},
      {"PUT", "/v1/kv/k?lease=", "id is empty"},
      {"PUT", "/v1/kv/k?lease=1-1-1-2000&ttl=5s", "only one"},
      {"POST", "/v1/kv/k/incr?lease=1-1-1-2000", "parameter"}};
  const auto expect_refusal = [](const Response& response, const char* cause) {
    EXPECT_EQ(response.status, 400) << cause;
    EXPECT_NE(response.body.find(cause), std::string::npos) << response.body;
  };
  for (const auto& [method, target, cause] : mistakes) expect_refusal(ask(method, target), cause);
  expect_refusal(ask("POST", "/v1/leases?ttl=2s", "body"), "body");
  for (const auto& [fields, cause] : {std::pair{R"("op":"touch","lease":"1-1")", "malformed"},
                                      {R"("op":"touch","lease":7)", "must be a string"},
                                      {R"("op":"touch","lease":"1-1-1-2000","ttl":"5s")", "only one"},
                                      {R"("op":"increment","lease":"1-1-1-2000")", "only put and touch"},
                                      {R"("op":"lease_grant","ttl":"5s")", "'op' must be one of"}})
    expect_refusal(ask("POST", "/v1/batch", std::string(R"({"operations":[{"key":"k",)") + fields + "}]}"),
                   cause);
  EXPECT_EQ(backend.operations(), 0U);
}

}  // namespace
}  // namespace dkv::testing
