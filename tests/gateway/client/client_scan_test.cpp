// A client's scans, and what is built on them.
#include <set>

#include "messages/limits.hpp"
#include "tests/gateway/client/client_kit.hpp"

namespace dkv::test::behaving {
namespace {

/// A node's pages of `keys`, two records each. Something happens in its shard before each.
FakeNode::Script pages_of(std::set<std::string> keys) {
  return [keys = std::move(keys), count = std::uint64_t{0}](const rpc::Request& request) mutable {
    ++count;
    rpc::ScanReply page;
    const rpc::Scan& scan = *request.scan;
    for (auto at = keys.lower_bound(scan.from); at != keys.end(); ++at) {
      if (!scan.to.empty() && *at >= scan.to) break;
      if (page.items.size() == 2) {
        page.ended = false;
        page.next = *at;
        break;
      }
      page.items.push_back({*at, {Epoch{1}, Seq{1}}, "v"});
    }
    rpc::Reply reply{request.request_id, std::move(page)};
    if (request.session)
      reply.session = std::make_shared<Session>(Session{1, {{scan.shard, {Epoch{1}, Seq{count}}}}});
    return std::vector<std::string>{rpc::encode(reply)};
  };
}

TEST(Client, PutsTheShardsPagesTogether) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"a", "b", "c", "y"}));
  cluster.b.set_script(pages_of({"aa", "x", "z"}));
  Client client(seeded(cluster.a));
  ScanOptions options;
  options.limit = 3;
  std::string seen;
  do {
    const auto page = client.scan(options);
    ASSERT_TRUE(page) << page.error().message;
    for (const rpc::ScanItem& item : page->items) seen += item.key + " ";
    seen += "| ";
    options.cursor = page->cursor;
  } while (!options.cursor.empty());
  EXPECT_EQ(seen, "a aa b | c x y | z | ");
  for (const std::size_t limit : {std::size_t{0}, kMaxScanItems + 1}) {
    options.limit = limit;
    EXPECT_EQ(client.scan(options).error().code, Errc::bad_request);
  }
}

TEST(Client, MergesTheDirectChildrenOfAllShards) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"d/", "d/a/1", "d/a/2", "d/a/3", "d/b", "d/c/1", "e"}));
  cluster.b.set_script(pages_of({"d//", "d/a/4", "d/c/2", "d/c/3", "d/c/4", "d/d"}));
  Client client(seeded(cluster.a));
  ScanOptions options;
  options.prefix = "d/";
  options.delimiter = "/";
  const auto page = client.scan(options);
  ASSERT_TRUE(page) << page.error().message;
  std::string seen;
  for (const rpc::ScanItem& item : page->items) seen += item.key + (item.is_group() ? "* " : " ");
  EXPECT_EQ(seen, "d/ d//* d/a/* d/b d/c/* d/d ");
  options.count_only = true;
  EXPECT_EQ(client.scan(options)->count, 6u);
  options.delimiter = std::string(kMaxKeyBytes + 1, '/');
  EXPECT_EQ(client.scan(options).error().code, Errc::bad_request);
}

TEST(Client, CountsKeysOfAllShardsWithoutTheirValues) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"a", "b", "c", "y"}));
  cluster.b.set_script([answer = pages_of({"aa", "x", "z"})](const rpc::Request& request) mutable {
    EXPECT_TRUE(request.scan->keys_only);
    return answer(request);
  });
  Client client(seeded(cluster.a));
  ScanOptions options;
  options.count_only = true;
  const auto counted = client.scan(options);
  ASSERT_TRUE(counted) << counted.error().message;
  EXPECT_EQ(counted->count, 7u);
  EXPECT_TRUE(counted->items.empty());
  EXPECT_EQ(counted->cursor, "");
  options.start = "b";
  options.end = "y";
  EXPECT_EQ(client.scan(options)->count, 3u);
}

TEST(Client, RemovesAllKeysOfARangeAndNoOther) {
  OneNode cluster;
  std::set<std::string> keys{"a", "c"};
  for (int i = 0; i < 10; ++i) keys.insert("b" + std::to_string(i));
  cluster.node.set_script([&](const rpc::Request& request) {
    if (request.type == rpc::Type::scan) return pages_of(keys)(request);
    std::vector<OperationResult> results;
    for (const Operation& operation : request.operations) {
      EXPECT_EQ(operation.code, OpCode::remove);
      results.push_back(keys.erase(std::string(operation.key)) == 1
                            ? OperationResult{}
                            : OperationResult::failed(Errc::not_found, "no such key"));
    }
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, std::move(results)})};
  });
  Client client(seeded(cluster.node));
  EXPECT_EQ(client.remove_all({.prefix = ""}).error().code, Errc::bad_request);
  const auto removed = client.remove_all({.prefix = "b"});
  ASSERT_TRUE(removed) << removed.error().message;
  EXPECT_EQ(removed->removed, 10u);
  EXPECT_EQ(removed->cursor, "");
  EXPECT_EQ(keys, (std::set<std::string>{"a", "c"}));
  RemoveOptions everything;
  everything.everything = true;
  EXPECT_EQ(client.remove_all(everything)->removed, 2u);
}

/// A key goes from one shard to the other between their answers.
TEST(Client, ShowsAKeyOnceWhoseSlotMovesDuringAScan) {
  TwoNodes cluster;
  const auto page_by = [](const rpc::Request& request, std::uint64_t version, std::vector<std::string> keys) {
    rpc::ScanReply page;
    page.ended = true;
    for (const std::string& key : keys) page.items.push_back({key, {Epoch{1}, Seq{1}}, "v"});
    rpc::Reply reply{request.request_id, std::move(page)};
    reply.session = std::make_shared<Session>(Session{version, {{request.scan->shard, {Epoch{1}, Seq{1}}}}});
    return std::vector<std::string>{rpc::encode(reply)};
  };
  int asked = 0;  // the node calls copies of its script
  cluster.a.set_script([&](const rpc::Request& request) {
    return ++asked == 1 ? page_by(request, 1, {"a", "moves"}) : page_by(request, 2, {"a"});
  });
  Topology moved = topology_of({&cluster.a, &cluster.b}, 2);
  moved.slots[0] = ShardId{2};
  cluster.b.set_script([&](const rpc::Request& request) {
    cluster.b.set_topology(moved);
    return page_by(request, 2, {"moves", "x"});
  });
  Client client(seeded(cluster.a));
  const auto page = client.scan({});
  ASSERT_TRUE(page) << page.error().message;
  std::string seen;
  for (const rpc::ScanItem& item : page->items) seen += item.key + " ";
  EXPECT_EQ(seen, "a moves x ");
}

TEST(Client, TellsWhereAWatchGoesOnFromAScan) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"a", "b", "c", "y"}));
  cluster.b.set_script(pages_of({"aa", "x", "z"}));
  Client client(seeded(cluster.a));
  ScanOptions options;
  const auto whole = client.scan(options);
  ASSERT_TRUE(whole) << whole.error().message;
  EXPECT_EQ(whole->items.size(), 7U) << "in more than one answer of each";
  const auto place = parse_positions(whole->place);
  ASSERT_TRUE(place);
  ASSERT_EQ(place->size(), 2U);
  for (const auto& [shard, position] : *place) EXPECT_EQ(position.seq, Seq{1}) << "where the first ones were";
  options.session = std::make_shared<Session>();
  const auto first = client.scan(options);
  ASSERT_TRUE(first) << first.error().message;
  EXPECT_EQ(first->items.size(), 3U);
  EXPECT_EQ(first->place, to_string(options.session->seen));
  options.cursor = first->cursor;
  EXPECT_EQ(client.scan(options)->place, "");
}

}  // namespace
}  // namespace dkv::test::behaving
