// Values are read with the Content-Type that they were stored with, whatever has become of the nodes and the
// shard since.
#include <map>

#include "tests/e2e/shard_test.hpp"

namespace dkv::e2e {
namespace {

const std::string kNone = "application/octet-stream";

class ContentTypes : public City {
 protected:
  void SetUp() override {
    start(kCity, 0);
    for (int i = 0; i < 40; ++i) {
      const std::string type = i % 4 == 0 ? "" : "text/x-" + std::to_string(i) + "; charset=utf-8";
      types_["typed-" + std::to_string(i)] = type.empty() ? kNone : type;
      ASSERT_EQ(put_typed("typed-" + std::to_string(i), type), 201);
    }
  }

  /// Through a node that has no copy.
  int put_typed(const std::string& key, const std::string& type) {
    HttpHeaders headers;
    if (!type.empty()) headers.emplace_back("Content-Type", type);
    return HttpClient()
        .once(cluster_.http(door_), "PUT", kv_path(key) + "?forward=true", "v", headers)
        .status;
  }

  void expect_types(const std::string& where) {
    SCOPED_TRACE(where);
    for (const auto& [key, type] : types_) {
      HttpResponse direct = get(key);
      ASSERT_EQ(direct.status, 200) << key << direct.body;
      EXPECT_EQ(direct.headers["content-type"], type) << key;
      EXPECT_EQ(direct.headers["content-security-policy"], "sandbox");
      const std::string forward = kv_path(key) + "?forward=true";
      EXPECT_EQ(HttpClient().once(cluster_.http(door_), "HEAD", forward).headers["content-type"], type)
          << key;
    }
  }
  void expect_types_on(const std::string& node) {
    for (const auto& [key, type] : types_) EXPECT_EQ(read(node, key).headers["content-type"], type) << key;
  }

  std::map<std::string, std::string> types_;  // by key
};

TEST_F(ContentTypes, OutliveNodesCopiesAndShards) {
  expect_types("as they were written");
  ASSERT_TRUE(cluster_.wait_until_level(primary(), replica(), shard_));
  expect_types_on(replica());

  for (const std::string& node : kCity) EXPECT_EQ(cluster_.stop(node), 0);
  ASSERT_TRUE(cluster_.start_and_wait(kCity));
  expect_types("after a restart");

  // A new copy is made, and leads.
  ASSERT_TRUE(becomes_in_sync());
  const std::string emptied = replica();
  const std::string dead = primary();
  cluster_.kill(emptied);
  cluster_.wipe(emptied);
  cluster_.start({emptied});
  ASSERT_TRUE(cluster_.wait_until_ready({emptied}));
  ASSERT_TRUE(becomes_in_sync());
  ASSERT_TRUE(cluster_.wait_until_level(dead, emptied, shard_));
  expect_types_on(emptied);
  cluster_.kill(dead);
  expect_types("after a failover");
  ASSERT_TRUE(cluster_.start_and_wait({dead}));

  const Finished added = run({program("distrikv"), "shard", "add", "pune", "witness", "--fewer-copies",
                              "--node", cluster_.rpc("witness"), "--timeout", "100"},
                             {.input = "", .environment = {}, .timeout = 120s});
  ASSERT_EQ(added.code, 0) << added.out << added.err;
  expect_types("after half of the slots have moved");
  for (auto& [key, type] : types_) {
    type = type == kNone ? "text/css" : kNone;
    ASSERT_EQ(put_typed(key, type == kNone ? "" : type), 200);
  }
  expect_types("after they were written again");
}

}  // namespace
}  // namespace dkv::e2e
