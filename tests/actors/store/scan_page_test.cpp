#include "actors/store/scan_page.hpp"

#include <gtest/gtest.h>
#include <random>
#include <set>

#include "actors/store/memory_store.hpp"
#include "messages/limits.hpp"
#include "messages/scan.hpp"

namespace dkv::test {
namespace {

class ScanPages : public testing::Test {
 protected:
  void put(const std::string& key, const std::string& value = "v") {
    copy_.apply({EventType::put, key, value}, {Epoch{1}, Seq{++seq_}});
  }
  void remove(const std::string& key) { copy_.apply({EventType::remove, key, {}}, {Epoch{1}, Seq{++seq_}}); }

  /// All pages of a scan: keys, with a | behind each page.
  std::string all(rpc::Scan scan) {
    std::string seen;
    for (int pages = 0; pages < 100; ++pages) {
      const auto page = scan_page(copy_, scan, {});
      for (const rpc::ScanItem& item : page->items) seen += item.key;
      seen += '|';
      if (page->ended) return seen;
      scan.from = page->next;
    }
    return seen + " without end";
  }
  static rpc::Scan up(std::string from, std::string to, std::uint64_t limit) {
    return {kShard, std::move(from), std::move(to), false, false, limit};
  }
  static rpc::Scan down(std::string from, std::string to, std::uint64_t limit) {
    return {kShard, std::move(from), std::move(to), true, false, limit};
  }

  static constexpr ShardId kShard{1};
  ShardCopy copy_{{NodeId{1}, Role::member, kShard}, std::make_shared<MemoryStore>(), {}};
  std::uint64_t seq_ = 0;
};

TEST_F(ScanPages, HaveNoMoreRecordsThanAskedFor) {
  for (const char* key : {"a", "b", "c", "d", "e"}) put(key);
  EXPECT_EQ(all(up("", "", 2)), "ab|cd|e|");
  EXPECT_EQ(all(up("", "", 5)), "abcde|");
  EXPECT_EQ(all(up("b", "d", 2)), "bc|");
  EXPECT_EQ(all(up("bb", "", 9)), "cde|");
  EXPECT_EQ(all(down("", "", 2)), "ed|cb|a|");
  EXPECT_EQ(all(down("d", "b", 2)), "cb|");
  EXPECT_EQ(all(down("dd", "bb", 1)), "d|c|");
  EXPECT_EQ(all(up("x", "", 2)), "|");
  EXPECT_EQ(all(down("a", "", 2)), "|");
}

TEST_F(ScanPages, HoldVersionsAndValuesUnlessKeysAloneAreWanted) {
  put("a", "1");
  put("b", "2");
  rpc::Scan scan = up("", "", 10);
  const auto whole = scan_page(copy_, scan, {});
  EXPECT_EQ(whole->items,
            (std::vector<rpc::ScanItem>{{"a", {Epoch{1}, Seq{1}}, "1"}, {"b", {Epoch{1}, Seq{2}}, "2"}}));
  scan.keys_only = true;
  EXPECT_EQ(scan_page(copy_, scan, {})->items[1], (rpc::ScanItem{"b", {Epoch{1}, Seq{2}}, ""}));
  scan.with_sizes = true;
  EXPECT_EQ(scan_page(copy_, scan, {})->items[1].value, "1");
}

TEST_F(ScanPages, EndAtAboutAMebibyte) {
  for (const char* key : {"a", "b", "c"}) put(key, std::string(kScanPageBytes * 2 / 5, 'v'));
  put("d", std::string(3 * kScanPageBytes, 'v'));
  put("e");
  EXPECT_EQ(all(up("", "", 100)), "ab|c|d|e|");
  EXPECT_EQ(all(down("", "", 100)), "e|d|cb|a|");
}

TEST_F(ScanPages, EndWhenManyRemovedKeysHaveBeenPassed) {
  put("a");
  for (int i = 0; i < 12'000; ++i) remove("k" + std::to_string(i));
  put("z");
  for (rpc::Scan scan : {up("", "", 100), down("", "", 100)}) {
    copy_.memtables().empty_ranges().clear();
    const std::string seen = all(scan);
    EXPECT_EQ(seen, scan.down ? "z||a|" : "a||z|");
  }
}

TEST_F(ScanPages, ShowAGroupAsOneItem) {
  for (const char* key : {"a", "a/", "a/b", "a/b/1", "a/b/2", "a/c//", "a//", "b"}) put(key);
  rpc::Scan scan = up("a/", "a0", 100);
  scan.grouping = {2, "/"};
  EXPECT_EQ(scan_page(copy_, scan, {})->items, (std::vector<rpc::ScanItem>{{"a/", {Epoch{1}, Seq{2}}, "v"},
                                                                           {"a//", {}, ""},
                                                                           {"a/b", {Epoch{1}, Seq{3}}, "v"},
                                                                           {"a/b/", {}, ""},
                                                                           {"a/c/", {}, ""}}));
  scan.limit = 2;
  EXPECT_EQ(all(scan), "a/a//|a/ba/b/|a/c/|");
  scan = down("a0", "a/", 2);
  scan.grouping = {2, "/"};
  EXPECT_EQ(all(scan), "a/c/a/b/|a/ba//|a/|");
  scan.grouping.delimiter = "nowhere";
  EXPECT_EQ(all(scan), "a/c//a/b/2|a/b/1a/b|a//a/|");
}

TEST_F(ScanPages, PassOverAGroupWithoutReadingItsKeys) {
  for (const char* group : {"a/", "b/", "\xff"}) {
    for (int i = 0; i < 12'000; ++i) put(group + std::to_string(i));
  }
  put("c");
  for (rpc::Scan scan : {up("", "", 100), down("", "", 100)}) {
    scan.grouping.delimiter = "/";
    EXPECT_EQ(all(scan).substr(0, 6), scan.down ? "\xff"
                                                  "9999\xff"
                                                : "a/b/c\xff");
    scan.from = scan.down ? "d" : "";
    scan.to = scan.down ? "" : "d";
    EXPECT_EQ(all(scan), scan.down ? "cb/a/|" : "a/b/c|");
    scan.grouping.delimiter = "\xff";
    scan.from = scan.down ? "" : "c";
    scan.to = scan.down ? "c" : "";
    EXPECT_EQ(all(scan), scan.down ? "\xff"
                                     "c|"
                                   : "c\xff|");
  }
}

/// Whatever keys the shards have, and though one does not know of groups.
TEST(ScanPage, ChildrenOfAllShardsAreShownOnceAndInOrder) {
  std::mt19937 random(7);  // NOLINT(*-msc51-cpp): the same cases each time
  const auto any = [&](int most) { return std::uniform_int_distribution<int>(0, most)(random); };
  const auto text = [&](int most) {
    std::string made;
    for (int length = any(most); length > 0; --length)
      made += std::string("a/\0\xff", 4)[std::size_t(any(3))];
    return made;
  };
  for (int round = 0; round < 2'000; ++round) {
    std::vector<ShardCopy> shards;
    for (std::uint32_t i = 0; i < 3; ++i)
      shards.emplace_back(Address{NodeId{1}, Role::member, ShardId{i}}, std::make_shared<MemoryStore>(),
                          CopyOptions{});
    ScanOptions options;
    options.prefix = text(2);
    options.start = any(3) == 0 ? text(3) : "";
    options.end = any(3) == 0 ? text(3) : "";
    options.delimiter = text(1) + "/";
    options.reverse = any(1) == 1;
    KeyRange range = range_of(options);
    std::set<std::string> wanted;
    for (int i = any(30); i > 0; --i) {
      const std::string key = text(6) + "a";
      shards[std::hash<std::string>()(key) % 3].apply({EventType::put, key, "v"}, {Epoch{1}, Seq{1}});
      if (key < range.low || (!range.high.empty() && key >= range.high)) continue;
      const std::size_t at = key.find(options.delimiter, options.prefix.size());
      wanted.insert(at == std::string::npos ? key : key.substr(0, at + options.delimiter.size()));
    }
    std::vector<std::string> seen;
    while (!range.empty()) {
      std::vector<rpc::ScanReply> pages;
      for (ShardCopy& shard : shards) {
        rpc::Scan scan{ShardId{1},
                       options.reverse ? range.high : range.low,
                       options.reverse ? range.low : range.high,
                       options.reverse,
                       false,
                       std::uint64_t(1 + any(3))};
        if (&shard != &shards.front()) scan.grouping = grouping_of(options);
        pages.push_back(std::move(*scan_page(shard, scan, {})));
      }
      std::vector<rpc::ScanItem> items;
      merge_pages(std::move(pages), options.reverse, std::size_t(1 + any(4)), range, items,
                  grouping_of(options));
      for (const rpc::ScanItem& item : items) seen.push_back(item.key);
      ASSERT_LT(seen.size(), 100u);
    }
    if (options.reverse) std::reverse(seen.begin(), seen.end());
    ASSERT_EQ(seen, std::vector<std::string>(wanted.begin(), wanted.end())) << "round " << round;
  }
}

TEST_F(ScanPages, ALargeRecordIsDeferredUntilAPageBeginsThere) {
  put("a", std::string(kScanPageBytes, 'v'));
  put("b");
  put("c", std::string(kScanPageBytes, 'v'));
  for (rpc::Scan scan : {up("", "", 10), down("", "", 10)}) {
    scan.defers_large = true;
    EXPECT_EQ(all(scan), scan.down ? "|c|b|a|" : "|a|b|c|");
  }
}

TEST_F(ScanPages, PackedAndPlainPagesOfDifferentLengthsCountEachKeyOnce) {
  for (int i = 0; i < 50; ++i) put(std::to_string(i));
  remove("7");
  for (const bool is_down : {false, true}) {
    std::uint64_t count = 0;
    for (KeyRange range; !range.empty();) {
      rpc::Scan plain = is_down ? down(range.high, range.low, 5) : up(range.low, range.high, 5);
      plain.keys_only = true;
      rpc::Scan packed = plain;
      packed.packs_keys = true;
      packed.limit = count < 40 ? 3 : 8;
      count += *count_pages({*scan_page(copy_, plain, {}), *scan_page(copy_, packed, {})}, is_down, range);
    }
    EXPECT_EQ(count, 2 * 49U);
  }
}

TEST_F(ScanPages, MalformedPackedKeysAreNotCounted) {
  for (const char* bytes : {"\1", "\1\1key"}) {
    rpc::ScanReply page;
    page.items.push_back({"", {}, bytes});
    KeyRange range;
    EXPECT_FALSE(count_pages({page}, false, range));
  }
}

}  // namespace
}  // namespace dkv::test
