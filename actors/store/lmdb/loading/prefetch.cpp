#include "actors/store/lmdb/loading/prefetch.hpp"

#include <algorithm>
#include <array>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

using namespace lmdb_layout;

constexpr std::size_t kLineBytes = 64;
// More than a processor fetches at a time.
constexpr std::size_t kSearchesAtOnce = 64;
// Of a page's offsets, or of a value. The processor sees by itself that more is read in order.
constexpr std::size_t kMostFetchedBytes = 16 * kLineBytes;
constexpr int kStepsAhead = 3;

bool is_cached(const ByteRange& range, const CacheCheck& check) {
  if (check.cache.has(range)) return true;
  check.missing.needed.push_back(range);
  return false;
}

/// Empty where the file has none of that number.
std::string_view page_in(const MappedTree& tree, std::uint32_t number) {
  const ByteRange range = tree.range_of(number);
  return tree.file.substr(range.offset, range.size);
}

/// `room`: the bytes of values that a reply can still take. Larger values are not read.
void check_large_value(const MappedTree& tree, const ByteRange& value, bool is_whole, std::size_t& room,
                       const CacheCheck& check) {
  const ByteRange header{value.offset, std::min<std::uint64_t>(value.size, kRecordHeaderBytes)};
  if (!is_whole || value.size > room) {
    if (is_whole) check.missing.has_unchecked_values = true;
    const std::string_view stored = tree.file.substr(value.offset, value.size);
    if (!is_cached(header, check) || has_head_checksum(stored)) return;
    // An expired record's checksum is verified before it is deleted.
    if (!check.are_heads_strict && head_in(stored).expires_ms == 0) return;
  }
  if (value.size > room) {
    check.missing.has_unchecked_values = true;
    return;
  }
  room -= value.size;
  is_cached(value, check);
}

/// One key's way down the tree. It compares with the same nodes as LMDB does. Each step reads what the step
/// before has fetched.
class KeySearch {
 public:
  KeySearch() = default;
  KeySearch(std::string_view key, std::string_view root) : key_(key), page_(root) {}

  /// Empty when the search is over.
  std::string_view page() const { return page_; }
  /// The key's node and the rest of its page; empty if it was not found.
  std::string_view found() const { return found_; }
  /// Once the search is over.
  Landing landing() const { return {leaf_, found_.empty() ? low_ : end_, !found_.empty()}; }

  /// Ends the search if its page fails the check.
  void check_page(const MappedTree& tree, const CacheCheck& check) {
    if (!page_.empty() && !is_cached({offset_in(tree), page_.size()}, check)) end();
  }

  void open_page() {
    if (page_.empty()) return;
    end_ = node_count(page_);
    is_leaf_ = u16(page_, kFlagsAt) == kLeafPage;
    low_ = is_leaf_ ? 0 : 1;  // a branch's first node has no key
    if (low_ >= end_) return end();
    fetch_bytes(page_.substr(0, kPageHeaderBytes + 2 * end_));
  }

  /// False when nothing is left to do on this page.
  bool step() {
    if (low_ >= end_) return false;
    if (!node_.empty()) compare();
    if (low_ >= end_) return false;
    if (!go_to_node(middle())) return false;
    __builtin_prefetch(node_.data());
    __builtin_prefetch(&node_[std::min(kNodeHeaderBytes + key_.size(), node_.size()) - 1]);
    return true;
  }

  /// Takes all steps on this page. No other search can overlap its waits, so it fetches the nodes of the next
  /// few steps at once, whichever way they go.
  void step_alone() {
    for (int steps = 0; step(); ++steps) {
      if (steps % kStepsAhead == 0) fetch_middles<kStepsAhead>(low_, end_);
    }
  }

  /// False when the search is over.
  bool descend(const MappedTree& tree, const CacheCheck* check) {
    if (is_leaf_ && !page_.empty()) leaf_ = page_;
    const bool goes_on = !page_.empty() && !is_leaf_ && go_to_node(low_ - 1) && u16(node_, kNodeFlagsAt) == 0;
    page_ = goes_on ? page_in(tree, child_of(node_)) : std::string_view{};
    if (check != nullptr && !page_.empty()) check->cache.prefetch(offset_in(tree));
    node_ = {};
    return !page_.empty();
  }

 private:
  void compare() {
    const std::string_view key(node_.data() + kNodeHeaderBytes, u16(node_, kKeySizeAt));
    if (kNodeHeaderBytes + key.size() > node_.size()) return end();
    const int order = key_.compare(key);
    // No branches: the processor would guess half of them wrong.
    const std::size_t at = middle();
    low_ += (at + 1 - low_) * static_cast<std::size_t>(order >= 0);
    end_ -= (end_ - at) * static_cast<std::size_t>(order <= 0);
    if (order != 0 || !is_leaf_) return;
    found_ = node_;
    fetch_bytes(node_.substr(kNodeHeaderBytes + key.size(), u16(node_, 0)));
  }

  template <int Steps>
  void fetch_middles(std::size_t low, std::size_t end) const {
    if constexpr (Steps > 0) {
      if (low >= end) return;
      const std::size_t at = middle_of(low, end);
      __builtin_prefetch(page_.data() + (u16(page_, kPageHeaderBytes + 2 * at) & (page_.size() - 1)));
      fetch_middles<Steps - 1>(low, at);
      fetch_middles<Steps - 1>(at + 1, end);
    }
  }

  bool go_to_node(std::size_t number) {
    node_ = node_at(page_, number);
    if (!node_.empty()) return true;
    end();
    return false;
  }

  std::uint64_t offset_in(const MappedTree& tree) const {
    return static_cast<std::uint64_t>(page_.data() - tree.file.data());
  }
  void end() { *this = {}; }
  static std::size_t middle_of(std::size_t low, std::size_t end) { return (low + end - 1) / 2; }
  std::size_t middle() const { return middle_of(low_, end_); }

  std::string_view key_;
  std::string_view page_;
  std::string_view node_;  // and the rest of its page; empty before the first step on a page
  std::size_t low_ = 0;    // the nodes that are left
  std::size_t end_ = 0;
  bool is_leaf_ = false;
  std::string_view leaf_;
  std::string_view found_;
};

/// Takes all one level down. False when all are over.
bool search_level(const MappedTree& tree, std::span<KeySearch> searches, const CacheCheck* check) {
  // A loop of its own: only so does the processor look up where several pages are at a time. It causes no
  // page fault, so it can precede the check.
  for (const KeySearch& search : searches) __builtin_prefetch(search.page().data());
  if (check != nullptr) {
    for (KeySearch& search : searches) search.check_page(tree, *check);
  }
  for (KeySearch& search : searches) search.open_page();
  if (searches.size() == 1) searches.front().step_alone();
  for (bool any = true; any;) {
    any = false;
    for (KeySearch& search : searches) any |= search.step();
  }
  bool any = false;
  for (KeySearch& search : searches) any |= search.descend(tree, check);
  return any;
}

/// `Count` is the size of the array of searches. Clearing a large one would double the cost of a single key.
template <std::size_t Count>
[[gnu::flatten]] std::size_t search_all(const MappedTree& tree, std::span<const std::string_view> keys,
                                        const CacheCheck* check, std::span<Landing> landings) {
  std::array<KeySearch, Count> all;
  const std::string_view root = page_in(tree, tree.root);
  std::size_t found = 0;
  std::size_t value_room = kMaxReplyValueBytes + kMaxValueBytes;  // with the record headers, and a write's
  for (std::size_t first = 0; first < keys.size(); first += Count) {
    const std::span searches(all.data(), std::min(Count, keys.size() - first));
    for (std::size_t i = 0; i < searches.size(); ++i) searches[i] = {keys[first + i], root};
    for (int depth = 0; depth < kMaxDepth && search_level(tree, searches, check);) ++depth;
    for (std::size_t i = 0; i < searches.size(); ++i) {
      found += searches[i].found().empty() ? 0U : 1U;
      if (!landings.empty()) landings[first + i] = searches[i].landing();
      const ByteRange value = check != nullptr ? tree.large_value_of(searches[i].found()) : ByteRange{};
      if (value.size != 0)
        check_large_value(tree, value, first + i < check->whole_records, value_room, *check);
    }
  }
  return found;
}

}  // namespace

void fetch_bytes(std::string_view bytes) {
  bytes = bytes.substr(0, kMostFetchedBytes);
  for (std::size_t at = 0; at < bytes.size(); at += kLineBytes) __builtin_prefetch(&bytes[at]);
  if (!bytes.empty()) __builtin_prefetch(&bytes.back());
}

ByteRange MappedTree::large_value_of(std::string_view node) const {
  if (node.empty() || (u16(node, kNodeFlagsAt) & kOnOverflowPages) == 0) return {};
  const std::size_t pointer_at = kNodeHeaderBytes + key_of(node).size();
  if (pointer_at + sizeof(std::uint64_t) > node.size()) return {};
  const ByteRange first = range_of(u32(node, pointer_at));
  const ByteRange value{first.offset + kPageHeaderBytes, u32(node, 0)};
  return first.size != 0 && value.offset + value.size <= file.size() ? value : ByteRange{};
}

std::size_t prefetch_records(const MappedTree& tree, std::span<const std::string_view> keys,
                             const CacheCheck* check, std::span<Landing> landings) {
  if (check != nullptr) check->cache.begin_batch();
  const std::size_t found = keys.size() == 1 ? search_all<1>(tree, keys, check, landings)
                                             : search_all<kSearchesAtOnce>(tree, keys, check, landings);
  if (check != nullptr && !check->missing.empty()) check->missing.file = check->cache.file();
  return found;
}

}  // namespace dkv
