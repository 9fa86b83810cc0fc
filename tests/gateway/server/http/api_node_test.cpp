// Errors, and the node's own pages, over a real connection.
#include <gtest/gtest.h>
#include <sstream>

#include "tests/gateway/server/http/api_fixture.hpp"

namespace dkv::testing {
namespace {

TEST_F(Api, ShowsWhatTheNodeCounts) {
  const auto page = ask("GET", "/metrics");
  EXPECT_EQ(page.header("content-type"), "text/plain; version=0.0.4; charset=utf-8");
  EXPECT_EQ(page.body, "up 1\n");
}

TEST_F(Api, MapsEachErrorToAStatus) {
  const std::map<Errc, int> expected = {
      {Errc::not_found, 404},       {Errc::bad_request, 400}, {Errc::too_large, 413},
      {Errc::wrong_version, 400},   {Errc::overloaded, 429},  {Errc::unavailable, 503},
      {Errc::unknown_outcome, 504}, {Errc::disk_full, 507},   {Errc::io_error, 500},
      {Errc::corrupt, 500},         {Errc::internal, 500},    {Errc::in_use, 500},
      {Errc::moved, 500},  // without saying where to
  };
  auto client = connect();
  for (const auto& [code, status] : expected) {
    backend.answers_all = OperationResult::failed(code, "because \xff of it");
    client.send(request("PUT", path, "v"));
    const auto response = client.receive();
    EXPECT_EQ(response.status, status) << name_of(code);
    EXPECT_EQ(code_of(response), name_of(code));
    EXPECT_EQ(response.header("retry-after"), status == 429 || status == 503 ? "1" : "") << name_of(code);
    EXPECT_EQ(response.header("x-shard"), "delhi");
  }
}

TEST_F(Api, PassesOnRefusalsOfTheWholeRequest) {
  backend.refuses_all = Error{Errc::unknown_outcome, "no answer in time"};
  EXPECT_EQ(ask("PUT", path, "v").status, 504);
  backend.refuses_all = Error{Errc::unavailable, "no answer in time"};
  EXPECT_EQ(ask("GET", path + "?forward=false").status, 503);
  EXPECT_EQ(ask("GET", "/v1/status").status, 503);
  EXPECT_EQ(ask("GET", "/v1/topology").status, 503);
  EXPECT_EQ(ask("GET", "/readyz").status, 503);
  EXPECT_EQ(ask("GET", "/healthz").status, 200);
}

TEST_F(Api, KeepsTheInsidesOfAnExceptionToItself) {
  backend.throws = true;
  auto client = connect();
  client.send(request("PUT", path, "v", "Connection: close\r\n"));
  const auto everything = client.receive_all();
  EXPECT_TRUE(everything.starts_with("HTTP/1.1 500 ")) << everything;
  EXPECT_NE(everything.find("\"internal\""), std::string::npos);
  EXPECT_EQ(everything.find("secret"), std::string::npos);
}

TEST_F(Api, RefusesUnknownPathsAndMethods) {
  for (const auto* target :
       {"/nothing", "/v1", "/v1/kvs", "/get/", "//get", "/v1/kvx/a", "/%67et?key=a", "/v1%2Fkv/a"}) {
    const auto response = ask("GET", target);
    EXPECT_EQ(response.status, 404) << target;
    EXPECT_EQ(code_of(response), "unknown_path") << target;
  }
  const auto patched = ask("PATCH", "/v1/kv/a", "x");
  EXPECT_EQ(patched.status, 405);
  EXPECT_EQ(patched.header("allow"), "GET, HEAD, PUT, DELETE, POST, OPTIONS");
  EXPECT_EQ(code_of(patched), "method_not_allowed");
  EXPECT_EQ(ask("BREW", "/get?key=a").status, 405);
  EXPECT_EQ(ask("POST", "/get?key=a").status, 405);
  EXPECT_EQ(ask("HEAD", "/set?key=a&value=1").status, 405);
  EXPECT_EQ(ask("get", "/get?key=a").status, 405);
  EXPECT_EQ(ask("OPTIONS", "/nothing").status, 404);
  EXPECT_EQ(ask("GET", "*").status, 400);
  EXPECT_EQ(backend.operations(), 0u);
}

TEST_F(Api, IgnoresWhatHttplibWouldActOn) {
  ask("PUT", path, std::string(5000, 'v'));
  const auto read =
      ask("GET", path, "",
          "Range: bytes=0-1\r\nAccept-Encoding: gzip, br\r\nREMOTE_ADDR: 1.2.3.4\r\nIf-Range: \"x\"\r\n");
  EXPECT_EQ(read.status, 200);
  EXPECT_EQ(read.body, std::string(5000, 'v'));
  EXPECT_EQ(read.header("content-encoding"), "");
  const auto topology = ask("GET", "/v1/topology", "", "Accept-Encoding: gzip, br\r\n");
  EXPECT_EQ(topology.header("content-encoding"), "");
}

TEST_F(Api, TellsReadinessAndWhyNot) {
  backend.status.ready = true;
  EXPECT_EQ(ask("GET", "/readyz").body, "ready\n");
  backend.status.isolated = true;
  const auto isolated = ask("GET", "/readyz");
  EXPECT_EQ(isolated.status, 200);
  EXPECT_TRUE(isolated.body.starts_with("ready, but isolated")) << isolated.body;
  backend.status.ready = false;
  MemberStatus member;
  member.shard_name = "mumbai";
  member.state = "catching_up";
  member.problem = "the primary does not answer";
  backend.status.members = {member};
  const auto response = ask("GET", "/readyz");
  EXPECT_EQ(response.status, 503);
  const auto json = nlohmann::json::parse(response.body);
  EXPECT_EQ(json["error"]["message"],
            "not ready: shard mumbai (replica): catching_up, the primary does not answer");
  EXPECT_EQ(json["not_ready"][0]["state"], "catching_up");
}

TEST_F(Api, ShowsTheStatus) {
  backend.status = {"delhi", "1.2.3", 5, 0xabcdef, true, false, {{"mumbai", true, 40}}, {}};
  MemberStatus member{ShardId{1},
                      "delhi",
                      true,
                      true,
                      "serving",
                      "bad \xff text",
                      Epoch{2},
                      Seq{9},
                      Seq{8},
                      Seq{7},
                      Seq{6},
                      0,
                      3,
                      70,
                      4096,
                      true,
                      true,
                      950,
                      {{"delhi-replica", true, true, true, Seq{5}, 4, 12}}};
  backend.status.members = {member};
  const auto json = nlohmann::json::parse(ask("GET", "/v1/status").body);
  EXPECT_EQ(json["node"], "delhi");
  EXPECT_EQ(json["version"], "1.2.3");
  EXPECT_EQ(json["topology_version"], 5);
  EXPECT_EQ(json["topology_change"], "0000000000abcdef");
  EXPECT_EQ(json["isolated"], false);
  EXPECT_EQ(json["keepers"][0]["node"], "mumbai");
  EXPECT_EQ(json["keepers"][0]["reached"], true);
  EXPECT_EQ(json["keepers"][0]["silent_ms"], 40);
  const auto& shown = json["members"][0];
  EXPECT_EQ(shown["role"], "primary");
  EXPECT_EQ(shown["epoch"], 2);
  EXPECT_EQ(shown["head"], 9);
  EXPECT_EQ(shown["durable"], 8);
  EXPECT_EQ(shown["commit"], 7);
  EXPECT_EQ(shown["applied"], 6);
  EXPECT_EQ(shown["gaps_repaired"], 3);
  EXPECT_EQ(shown["copied_records"], 70);
  EXPECT_EQ(shown["copied_bytes"], 4096);
  EXPECT_EQ(shown["volatile"], true);
  EXPECT_EQ(shown["leased"], true);
  EXPECT_EQ(shown["lease_ms"], 950);
  EXPECT_EQ(shown["problem"], "bad \xEF\xBF\xBD text");
  EXPECT_EQ(shown["replicas"][0]["node"], "delhi-replica");
  EXPECT_EQ(shown["replicas"][0]["in_sync"], true);
  EXPECT_EQ(shown["replicas"][0]["counted"], true);
  EXPECT_EQ(shown["replicas"][0]["lag_events"], 4);
}

TEST_F(Api, ShowsTheTopology) {
  const auto json = nlohmann::json::parse(ask("GET", "/v1/topology").body);
  EXPECT_EQ(json["version"], 3);
  EXPECT_EQ(json["id"], "00f0000000000077") << "no number: doubles round it";
  EXPECT_EQ(json["name"], "test");
  EXPECT_EQ(json["nodes"][1]["http"], "127.0.0.3:8080");
  EXPECT_EQ(json["keepers"], nlohmann::json::parse(R"(["delhi"])"));
  EXPECT_EQ(json["failover"], "standard");
  EXPECT_EQ(json["shards"][0]["slots"], nlohmann::json::parse("[[0,8191]]"));
  EXPECT_EQ(json["shards"][1]["slots"], nlohmann::json::parse("[[8192,16383]]"));
  EXPECT_EQ(json["shards"][1]["slot_count"], 8192);
  EXPECT_EQ(json["shards"][1]["primary"], "mumbai");
  EXPECT_EQ(json["moves"], nlohmann::json::array());
  EXPECT_EQ(json["leaving"], nlohmann::json::array());
}

TEST_F(Api, ShowsWhichSlotsAreOnTheirWay) {
  Topology& topology = backend.topology;
  topology.change = topology.layout = topology.placement = 9;
  for (Keeper& keeper : topology.keepers) keeper.incarnation = 11;
  topology.last_shard = topology.shards.back().id;
  topology.goal = topology.slots;
  topology.goal[5] = topology.goal[6] = topology.shards[1].id;
  topology.move_rate = 2048;
  topology.leaving = {topology.nodes[0].id};
  const auto json = nlohmann::json::parse(ask("GET", "/v1/topology").body);
  EXPECT_EQ(json["moves"], nlohmann::json::parse(R"([{"from":"delhi","to":"mumbai","slot_count":2}])"))
      << json;
  EXPECT_EQ(json["move_rate"], 2048);
  EXPECT_EQ(json["leaving"], nlohmann::json::parse(R"(["delhi"])"));
}

TEST_F(Api, FetchesTheTopologyForShardNamesRarely) {
  auto client = connect();
  for (int i = 0; i < 100; ++i) {
    client.send(request("GET", path));
    EXPECT_EQ(client.receive().header("x-shard"), "delhi");
  }
  EXPECT_LT(backend.topology_fetches(), 20u);
}

TEST_F(Api, ListsItselfAtTheRoot) {
  const auto index = ask("GET", "/");
  EXPECT_EQ(index.status, 200);
  EXPECT_EQ(index.header("content-type"), "text/plain");
  EXPECT_NE(index.body.find("curl HOST/v1/kv/name"), std::string::npos);
}

TEST_F(Api, FollowsRedirectsInEachExampleOfTheShortForm) {
  std::istringstream lines(ask("GET", "/").body);
  int examples = 0;
  for (std::string line; std::getline(lines, line);) {
    if (line.find("?key=") == line.npos || line.find("curl") == line.npos) continue;
    ++examples;
    EXPECT_NE(line.find("curl -L "), line.npos) << line;
  }
  EXPECT_EQ(examples, 3);
}

}  // namespace
}  // namespace dkv::testing
