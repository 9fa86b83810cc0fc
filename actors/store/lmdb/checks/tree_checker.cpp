#include "actors/store/lmdb/checks/tree_checker.hpp"

#include <algorithm>
#include <bit>
#include <string>

#include "actors/runtime/fast_xxhash.hpp"
#include "actors/store/lmdb/format/store_format.hpp"

namespace dkv::lmdb {

namespace layout = lmdb_layout;

namespace {
constexpr std::size_t kCacheLineBytes = 64;
}  // namespace

void CheckMemo::add(std::uint64_t page, std::uint64_t hash) {
  if (page >= entries_.size() && entries_.size() < most_pages_)
    entries_.resize(std::min<std::uint64_t>(std::bit_ceil(page + 1), most_pages_));
  entries_[place_of(page)] = mark_of(hash);
}

Reach TreeChecker::fail(std::uint64_t offset, const std::string& what) {
  error_ = {Errc::corrupt, "store: data.mdb at offset " + std::to_string(offset) + ": " + what};
  return Reach::damaged;
}

Reach TreeChecker::fail(std::string_view place, const char* what) {
  const std::uint64_t offset = offset_of(place);
  return fail(offset, "page " + std::to_string(offset / tree_.page_bytes) + " is damaged: " + what);
}

Reach TreeChecker::fail_if(std::string_view page, const std::optional<layout::PageFault>& fault) {
  return fault ? fail(page.substr(std::min(fault->at, page.size() - 1)), fault->what) : Reach::found;
}

Reach TreeChecker::require(const ByteRange& range) {
  if (cache_ == nullptr || cache_->has(range)) return Reach::found;
  missing_ = range;
  return Reach::uncached;
}

Reach TreeChecker::check_page(std::uint32_t number, bool is_leaf, const layout::KeyBounds& range,
                              std::string_view& page) {
  const ByteRange place = tree_.range_of(number);
  if (place.size == 0)
    return fail(tree_.file.size(), "page " + std::to_string(number) + " lies beyond the end of the file");
  if (const Reach cached = require(place); cached != Reach::found) return cached;
  page = tree_.file.substr(place.offset, place.size);
  Reach reach = check_header(page, is_leaf);
  if (reach == Reach::found) reach = check_layout(page);
  return reach == Reach::found ? fail_if(page, layout::check_range(page, range)) : reach;
}

Reach TreeChecker::check_header(std::string_view page, bool is_leaf) {
  const std::uint64_t number = tree_.number_of(page);
  if (tree_.is_foreign(number)) return fail(page, "it is in use, but also listed as free");
  return fail_if(page, layout::check_header(page, number, is_leaf));
}

/// Only the header and the offsets can hide a whole node, so the memo hashes them. Any other byte is checked
/// whenever a result depends on it.
Reach TreeChecker::check_layout(std::string_view page) {
  const std::uint64_t number = tree_.number_of(page);
  const std::uint64_t hash = XXH3_64bits(page.data(), layout::u16(page, layout::kLowerAt));
  if (memo_.has(number, hash)) return Reach::found;
  // The nodes are read in key order, which is no order in memory.
  for (std::size_t at = layout::u16(page, layout::kUpperAt); at < page.size(); at += kCacheLineBytes)
    __builtin_prefetch(&page[at]);
  const Reach reach = fail_if(page, layout::check_nodes(page));
  if (reach == Reach::found) memo_.add(number, hash);
  return reach;
}

Reach TreeChecker::check_node(std::string_view leaf, std::size_t index) {
  const std::string_view node = layout::node_at(leaf, index);
  const bool is_sound = !node.empty() && leaf.size() - node.size() >= layout::u16(leaf, layout::kUpperAt) &&
                        layout::u16(node, layout::kNodeFlagsAt) <= layout::kOnOverflowPages &&
                        layout::node_bytes(node, true) <= node.size();
  return is_sound ? Reach::found : fail(leaf, "an entry is unreadable");
}

Reach TreeChecker::check_value(std::string_view node, std::string_view& value) {
  const std::size_t value_at = layout::node_bytes(node, false);
  if (layout::u16(node, layout::kNodeFlagsAt) == 0) {
    value = node.substr(value_at, layout::u32(node, 0));
    return Reach::found;
  }
  const ByteRange place = tree_.large_value_of(node);
  const std::uint64_t number = layout::u64(node, value_at);
  if (place.size == 0 || number != place.offset / tree_.page_bytes || tree_.is_foreign(number))
    return fail(node, "an entry refers to a page that is free or missing");
  const ByteRange first = tree_.range_of(static_cast<std::uint32_t>(number));
  if (const Reach cached = require(first); cached != Reach::found) return cached;
  const std::string_view page = tree_.file.substr(first.offset, first.size);
  // A checkpoint frees as many pages as the header says.
  const std::uint64_t pages = (layout::kPageHeaderBytes + place.size - 1) / tree_.page_bytes + 1;
  if (layout::u64(page, 0) != number || layout::u16(page, layout::kFlagsAt) != layout::kOverflowPage ||
      layout::u32(page, layout::kLowerAt) != pages)
    return fail(page, "it is not the first page of a large value");
  value = tree_.file.substr(place.offset, place.size);
  return Reach::found;
}

Reach TreeChecker::check_head(std::string_view node, Store::Check check) {
  if (node.data() == intact_node_ && check == Store::Check::header) return Reach::found;
  std::string_view value;
  Reach reach = check_value(node, value);
  if (reach != Reach::found) return reach;
  if (tree_.has_records) {
    reach = check_head(layout::key_of(node), value, check);
  } else if (!value.empty()) {
    reach = fail(node, "an entry of the expiry index has a value");
  }
  if (reach == Reach::found) intact_node_ = node.data();
  return reach;
}

/// A large record whose header has no sufficient check of its own is read whole, but only once.
Reach TreeChecker::check_head(std::string_view key, std::string_view stored, Store::Check check) {
  const auto check_whole = [&] {
    memo_.count_checked(stored.size());
    return is_intact_record(key, stored)
               ? Reach::found
               : fail(offset_of(stored), verify_record(key, stored).error().message);
  };
  if (stored.size() <= kMaxSmallRecordBytes) return check_whole();
  const bool is_sufficient = check == Store::Check::header || has_head_checksum(stored);
  if (is_sufficient && passes_head_check(key, stored)) return Reach::found;
  const std::uint64_t number = tree_.number_of(stored);
  const std::uint64_t hash = XXH3_64bits_withSeed(
      key.data(), key.size(), XXH3_64bits_withSeed(stored.data(), kRecordHeaderBytes, stored.size()));
  if (memo_.has(number, hash)) return Reach::found;
  Reach reach = require({offset_of(stored), stored.size()});
  if (reach == Reach::found) reach = check_whole();
  if (reach == Reach::found) memo_.add(number, hash);
  return reach;
}

}  // namespace dkv::lmdb
