// Clients reach the nodes elsewhere than the nodes reach each other, as behind NAT or in containers.
#include <gtest/gtest.h>
#include <regex>

#include "tests/e2e/cluster.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

/// Names that nobody can look up: whoever used them would notice.
Layout known_by_name() {
  Layout layout = layout_of(test::source_folder() + "/topology/three-nodes.toml");
  layout.topology = std::regex_replace(layout.topology, std::regex("name = \"(node-.)\"\n"),
                                       "name = \"$1\"\nclients = \"$1.invalid\"\n");
  return layout;
}

TEST(Addresses, ClientsAreToldTheirsAndNodesUseTheirOwn) {
  Cluster cluster(known_by_name());
  ASSERT_TRUE(cluster.start_and_wait({"node-1", "node-2", "node-3"}));
  const std::string key = key_of_shard(cluster.http("node-1"), "shard-2", "key-");
  const std::string there = cluster.wait_for_primary("shard-2");
  const std::string other = there == "node-1" ? "node-2" : "node-1";

  const std::string redirected = "/v1/kv/" + key + "?forward=false";
  const HttpResponse told = HttpClient().once(cluster.http(other), "PUT", redirected, "value");
  EXPECT_EQ(told.status, 307) << told.body;
  EXPECT_EQ(told.headers.at("location"), "http://" + there + ".invalid:8080" + redirected);

  const std::string passed_on = "/v1/kv/" + key;
  EXPECT_EQ(HttpClient().once(cluster.http(other), "PUT", passed_on, "value").status, 201);
  EXPECT_EQ(HttpClient().once(cluster.http(other), "GET", passed_on).body, "value");
}

}  // namespace
}  // namespace dkv::e2e
