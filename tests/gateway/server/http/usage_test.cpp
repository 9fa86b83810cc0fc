#include <gtest/gtest.h>
#include <map>
#include <random>

#include "gateway/common/json/prefix_usage.hpp"
#include "gateway/text/quota_text.hpp"

namespace dkv::http {
namespace {

using SizesByKey = std::map<std::string, std::size_t>;

std::string usage_row(const UsageEntry& entry) {
  return entry.name + (entry.is_key ? " key " : " ") + std::to_string(entry.keys) + " " +
         std::to_string(entry.bytes);
}

ScanResult page_of_sizes(const SizesByKey& sizes, const ScanOptions& asked, std::size_t most) {
  ScanResult page;
  for (auto at = sizes.lower_bound(range_of(asked).low);
       at != sizes.end() && at->first.starts_with(asked.prefix); ++at) {
    if (page.items.size() == most) {
      page.cursor = at->first;
      break;
    }
    page.items.push_back({at->first, {Epoch{1}, Seq{1}}, std::to_string(at->second)});
  }
  return page;
}

/// As a client of /v1/usage that gets one page for each request. The last row is the total.
std::vector<std::string> usage_rows(const SizesByKey& sizes, const UsageQuery& query, std::size_t page_size) {
  std::vector<UsageEntry> entries;
  for (std::string cursor;;) {
    PrefixUsage usage(query);
    EXPECT_TRUE(cursor.empty() || usage.resume(cursor));
    EXPECT_TRUE(usage.add(page_of_sizes(sizes, usage.next_page(), page_size)));
    EXPECT_LE(usage.largest().size(), query.limit);
    entries.insert(entries.end(), usage.largest().begin(), usage.largest().end());
    if (!usage.is_complete()) {
      cursor = usage.cursor();
      continue;
    }
    std::ranges::sort(entries, {}, [&](const UsageEntry& one) {
      return std::pair(~(query.sorts_by_keys ? one.keys : one.bytes), one.name);
    });
    entries.resize(std::min<std::size_t>(entries.size(), query.limit));
    entries.push_back(usage.total());
    std::vector<std::string> rows(entries.size());
    std::ranges::transform(entries, rows.begin(), usage_row);
    return rows;
  }
}

TEST(PrefixUsage, CountsKeysAndValuesAtEachLevel) {
  const SizesByKey sizes{{"a", 0}, {"a/", 1}, {"a/b/c", 10}, {"a/b/d", 20}, {"a/e", 100}, {"a0::x/y", 1000}};
  using Rows = std::vector<std::string>;
  for (const std::size_t page : {1U, 2U, 100U}) {
    EXPECT_EQ(usage_rows(sizes, {""}, page), (Rows{"a0::x/ 1 1007", "a/ 4 146", "a key 1 1", " 6 1154"}));
    EXPECT_EQ(usage_rows(sizes, {"a/"}, page),
              (Rows{"a/e key 1 103", "a/b/ 2 40", "a/ key 1 3", "a/ 4 146"}));
    EXPECT_EQ(usage_rows(sizes, {"", {"/", "::"}, 2, 4}, page),
              (Rows{"a0:: 1 1007", "a0::x/ 1 1007", "a/ 4 146", "a/e key 1 103", " 6 1154"}));
    EXPECT_EQ(usage_rows(sizes, {"a", {}, 2, 2, true}, page), (Rows{"a/ 4 146", "a/b/ 2 40", "a 6 1154"}));
    EXPECT_EQ(usage_rows(sizes, {"b"}, page), (Rows{"b 0 0"}));
  }
}

TEST(PrefixUsage, TheLargestEntriesDoNotDependOnPagesOrOnTheLimit) {
  std::mt19937 random(59);
  SizesByKey sizes;
  while (sizes.size() < 2000) {
    std::string key(1 + random() % 8, ' ');
    for (char& byte : key) byte = "ab/:\xff"[random() % 5];
    sizes[key] = random() % 1000;
  }
  for (const std::size_t depth : {1U, 3U, 16U}) {
    auto expected = usage_rows(sizes, {"", {"/", ":"}, depth, 100'000}, sizes.size());
    expected.erase(expected.begin() + 7, expected.end() - 1);
    for (const std::size_t page : {1U, 37U, 2000U})
      EXPECT_EQ(usage_rows(sizes, {"", {"/", ":"}, depth, 7}, page), expected);
  }
}

TEST(PrefixUsage, RefusesAForeignCursorAndANodeWithoutSizes) {
  PrefixUsage usage({"a/"});
  ASSERT_TRUE(usage.add(page_of_sizes({{"a/b/1", 1}, {"a/b/2", 1}}, usage.next_page(), 1)));
  const std::string cursor = usage.cursor();
  EXPECT_FALSE(PrefixUsage({"b/"}).resume(cursor));
  for (std::size_t size = 0; size < cursor.size(); ++size)
    EXPECT_FALSE(PrefixUsage({"a/"}).resume(cursor.substr(0, size)));
  ScanResult older;
  older.items = {{"a/c", {Epoch{1}, Seq{1}}, ""}};
  EXPECT_FALSE(usage.add(older));
}

TEST(QuotaSize, TakesWhatPeopleTypeAndRefusesWhatIsAmbiguous) {
  for (const char* text : {"1.5G", "1.5gb", "1.5 GiB", "1.5Gi", "1536m", "1610612736", "1610612736 bytes"}) {
    const auto bytes = read_quota_size(text);
    EXPECT_TRUE(bytes && *bytes == 3U << 29) << text;
  }
  EXPECT_EQ(*read_quota_size("1B"), 1U);
  for (const char* text :
       {"", "0", "0GB", "0.1B", "10", "2048.5", "-1G", "G", "1,5G", "1G2", "10%", "inf", "nanG", "8PiB"})
    EXPECT_FALSE(read_quota_size(text)) << text;
}

}  // namespace
}  // namespace dkv::http
