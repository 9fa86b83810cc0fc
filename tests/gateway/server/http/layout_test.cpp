// The paths that change the cluster's layout: what they ask the node for.
#include <gtest/gtest.h>

#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using rpc::Control;
using rpc::ControlAction;

class LayoutPaths : public ServerTest {
 protected:
  void expect(const std::string& method, const std::string& target, const Control& command) {
    const auto response = ask(method, target);
    EXPECT_EQ(response.status, 200) << response.body;
    EXPECT_EQ(response.body.substr(0, response.body.find("warning: ")), "done\n");
    EXPECT_EQ(backend.last_control, command) << target;
  }
};

TEST_F(LayoutPaths, NameNodesCopiesAndKeepers) {
  const std::vector<std::string> usual = {"127.0.0.10:8080", "127.0.0.10:7001", "127.0.0.10:7002",
                                          "127.0.0.10:7003", "127.0.0.10:7004"};
  expect("PUT", "/v1/nodes/pune?host=127.0.0.10", {ControlAction::add_node, "", "pune", usual, 0});
  expect("PUT", "/v1/nodes/pune?host=127.0.0.10&move=true", {ControlAction::move_node, "", "pune", usual, 0});
  expect("DELETE", "/v1/nodes/pune", {ControlAction::remove_node, "", "pune", {}, 0});
  expect("DELETE", "/v1/nodes/pune?fewer-copies=true&dry-run=true",
         {ControlAction::remove_node, "", "pune", {}, 1, true});
  expect("PUT", "/v1/copies/delhi/pune", {ControlAction::add_copy, "delhi", "pune", {}, 0});
  expect("DELETE", "/v1/copies/delhi/pune?copies=2", {ControlAction::remove_copy, "delhi", "pune", {}, 2});
  expect("PUT", "/v1/keepers?nodes=a,b,c", {ControlAction::give_keepers, "", "", {"a", "b", "c"}, 0});
  expect("PUT", "/v1/nodes/pune?zone=west", {ControlAction::set_zone, "", "pune", {"west"}, 0});
  expect("PUT", "/v1/nodes/pune?zone=", {ControlAction::set_zone, "", "pune", {}, 0});
  expect("PUT", "/v1/shards/pune?auto=true", {ControlAction::add_shard, "pune", "", {}, 0});
  expect("DELETE", "/v1/min-in-sync", {ControlAction::set_min_in_sync, "", ""});
  expect("PUT", "/v1/min-in-sync?copies=2", {ControlAction::set_min_in_sync, "", "", {}, 2});
}

TEST_F(LayoutPaths, ControlHealing) {
  expect("PUT", "/v1/heal?after=10m", {ControlAction::set_healing, "", "", {}, 600'000});
  expect("DELETE", "/v1/heal", {ControlAction::set_healing, "", ""});
  expect("PUT", "/v1/heal/pause?for=2s", {ControlAction::pause_healing, "", "", {}, 2000});
  expect("DELETE", "/v1/heal/pause", {ControlAction::pause_healing, "", ""});
  expect("PUT", "/v1/compression", {ControlAction::compression_on, "", ""});
  expect("DELETE", "/v1/compression", {ControlAction::compression_off, "", ""});
  expect("PUT", "/v1/drains/pune", {ControlAction::drain_node, "", "pune"});
  expect("DELETE", "/v1/drains/pune", {ControlAction::undrain_node, "", "pune"});
  expect("POST", "/v1/rebalance?copies=true", {ControlAction::rebalance_copies, "", ""});
  for (const char* target : {"/v1/heal", "/v1/heal?after=0s", "/v1/heal?after=10", "/v1/heal/pause?for=31d"})
    EXPECT_EQ(ask("PUT", target).status, 400) << target;
}

TEST_F(LayoutPaths, TakePortsThatAreNotTheUsualOnes) {
  expect("PUT", "/v1/nodes/pune?host=::1&http=80&watch=5",
         {ControlAction::add_node,
          "",
          "pune",
          {"[::1]:80", "[::1]:7001", "[::1]:7002", "[::1]:7003", "[::1]:5"},
          0});
}

TEST_F(LayoutPaths, TakeAnotherHostForClients) {
  expect("PUT", "/v1/nodes/pune?host=127.0.0.10&clients=kv.example.org",
         {ControlAction::add_node,
          "",
          "pune",
          {"kv.example.org:8080", "kv.example.org:7001", "127.0.0.10:7002", "127.0.0.10:7003",
           "kv.example.org:7004"},
          0});
}

TEST_F(LayoutPaths, NameShardsAndHowTheirRecordsMove) {
  expect("PUT", "/v1/shards/pune?nodes=pune,delhi",
         {ControlAction::add_shard, "pune", "", {"pune", "delhi"}, 0});
  expect("PUT", "/v1/shards/pune?nodes=pune&weight=3&store=memory&dry-run=true",
         {ControlAction::add_shard, "pune", "memory", {"pune"}, 3, true});
  expect("PUT", "/v1/shards/pune?weight=2", {ControlAction::weigh_shard, "pune", "", {}, 2});
  expect("DELETE", "/v1/shards/pune", {ControlAction::remove_shard, "pune", "", {}, 0});
  expect("DELETE", "/v1/shards/pune?dry-run=true", {ControlAction::remove_shard, "pune", "", {}, 0, true});
  expect("POST", "/v1/rebalance", {ControlAction::rebalance, "", "", {}, 0});
  expect("POST", "/v1/rebalance?pause=true", {ControlAction::limit_moves, "", "", {}, 0});
  expect("POST", "/v1/rebalance?resume=true", {ControlAction::limit_moves, "", "", {}, kAnyMoveRate});
  expect("POST", "/v1/rebalance?limit=10", {ControlAction::limit_moves, "", "", {}, 10 * 1024});
  expect("POST", "/v1/rebalance?stop=true&dry-run=true", {ControlAction::stop_moves, "", "", {}, 0, true});
}

TEST_F(LayoutPaths, SayThatACommandIsUnderWay) {
  backend.refuses_all = Error{Errc::unavailable, "under way: 820 slots from delhi to pune"};
  const auto response = ask("POST", "/v1/rebalance");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(response.header("retry-after"), "1");
  EXPECT_EQ(response.header("x-in-progress"), "true");
  EXPECT_NE(response.body.find("under way: 820 slots"), std::string::npos) << response.body;
}

TEST_F(LayoutPaths, SayWhatIsWrong) {
  const std::pair<std::string, std::string> cases[] = {
      {"/v1/nodes/pune", "'host' is missing"},
      {"/v1/nodes/pune?host=pune..example", "host name"},
      {"/v1/nodes/pune?host=127.0.0.1&rpc=70000", "'rpc' must be from 1 to 65535"},
      {"/v1/nodes/pune?host=127.0.0.1&hots=1", "hots"},
      {"/v1/copies/delhi", "/v1/copies/SHARD/NODE"},
      {"/v1/keepers", "'nodes' is missing"},
      {"/v1/shards/pune", "'nodes' is missing"},
      {"/v1/shards/pune?weight=2&store=memory", "'nodes' is missing"},
      {"/v1/shards/pune?nodes=delhi&weight=0", "'weight' must be from 1 to 1000"},
      {"/v1/shards/pune?weight=1001", "1 to 1000"},
      {"/v1/shards/pune?wait=2", "wait"},
      {"/v1/rebalance?limit=fast", "'limit' must be from 1 to 4294967295"},
      {"/v1/rebalance?pause=maybe", "'pause' must be true or false"},
      {"/v1/rebalance?pause=true&limit=3", "one of 'pause'"},
  };
  for (const auto& [target, problem] : cases) {
    const auto response = ask(target.starts_with("/v1/rebalance") ? "POST" : "PUT", target);
    EXPECT_EQ(response.status, 400) << target;
    EXPECT_NE(response.body.find(problem), std::string::npos) << response.body;
  }
}

}  // namespace
}  // namespace dkv::testing
