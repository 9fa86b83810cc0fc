#include "actors/store/lmdb_prefetch.hpp"

#include <algorithm>
#include <array>

#include "actors/store/lmdb_layout.hpp"

namespace dkv {

namespace {

using namespace lmdb_layout;

constexpr std::size_t kLineBytes = 64;
// More than a processor fetches at a time.
constexpr std::size_t kSearchesAtOnce = 64;
// Of a page's offsets, or of a value. The processor sees by itself that more is read in order.
constexpr std::size_t kMostFetchedBytes = 5 * kLineBytes;

void fetch(std::string_view bytes) {
  bytes = bytes.substr(0, kMostFetchedBytes);
  for (std::size_t at = 0; at < bytes.size(); at += kLineBytes) __builtin_prefetch(&bytes[at]);
  if (!bytes.empty()) __builtin_prefetch(&bytes.back());
}

/// Empty where the file has none of that number.
std::string_view page_in(const MappedTree& tree, std::uint32_t number) {
  const std::size_t at = number * tree.page_bytes;
  return at + tree.page_bytes <= tree.file.size() ? tree.file.substr(at, tree.page_bytes)
                                                  : std::string_view{};
}

/// One key's way down the tree. It compares with the same nodes as LMDB does. Each step reads what the step
/// before has fetched.
class KeySearch {
 public:
  KeySearch() = default;
  KeySearch(std::string_view key, std::string_view root) : key_(key), page_(root) {}

  /// Empty when the search is over.
  std::string_view page() const { return page_; }
  bool has_found() const { return has_found_; }

  void open_page() {
    if (page_.empty()) return;
    const std::uint16_t flags = u16(page_, kFlagsAt);
    const std::size_t lower = u16(page_, kLowerAt);
    is_leaf_ = flags == kLeafPage;
    if ((!is_leaf_ && flags != kBranchPage) || lower <= kPageHeaderBytes || lower > page_.size())
      return end();
    fetch(page_.substr(0, lower));
    low_ = is_leaf_ ? 0 : 1;  // a branch's first node has no key
    end_ = (lower - kPageHeaderBytes) / 2;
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

  /// False when the search is over.
  bool descend(const MappedTree& tree) {
    const bool goes_on = !page_.empty() && !is_leaf_ && go_to_node(low_ - 1);
    page_ = goes_on ? page_in(tree, u16(node_, 0) | std::uint32_t{u16(node_, 2)} << 16) : std::string_view{};
    node_ = {};
    return !page_.empty();
  }

 private:
  void compare() {
    const std::string_view key = node_.substr(kNodeHeaderBytes, u16(node_, kKeySizeAt));
    const int order = key_.compare(key);
    // No branches: the processor would guess half of them wrong.
    const std::size_t at = middle();
    low_ += (at + 1 - low_) * static_cast<std::size_t>(order >= 0);
    end_ -= (end_ - at) * static_cast<std::size_t>(order <= 0);
    has_found_ = order == 0 && is_leaf_;
    if (has_found_) fetch(node_.substr(kNodeHeaderBytes + key.size(), u16(node_, 0)));
  }

  bool go_to_node(std::size_t number) {
    const std::size_t at = u16(page_, kPageHeaderBytes + 2 * number);
    if (at + kNodeHeaderBytes > page_.size()) {
      end();
      return false;
    }
    node_ = page_.substr(at);
    return true;
  }

  void end() { *this = {}; }
  std::size_t middle() const { return (low_ + end_ - 1) / 2; }

  std::string_view key_;
  std::string_view page_;
  std::string_view node_;  // and the rest of its page; empty before the first step on a page
  std::size_t low_ = 0;    // the nodes that are left
  std::size_t end_ = 0;
  bool is_leaf_ = false;
  bool has_found_ = false;
};

/// Takes all one level down. False when all are over.
bool search_level(const MappedTree& tree, std::span<KeySearch> searches) {
  // A loop of its own: only so does the processor look up where several pages are at a time.
  for (const KeySearch& search : searches) __builtin_prefetch(search.page().data());
  for (KeySearch& search : searches) search.open_page();
  for (bool any = true; any;) {
    any = false;
    for (KeySearch& search : searches) any |= search.step();
  }
  bool any = false;
  for (KeySearch& search : searches) any |= search.descend(tree);
  return any;
}

}  // namespace

[[gnu::flatten]] std::size_t prefetch_records(const MappedTree& tree,
                                              std::span<const std::string_view> keys) {
  std::array<KeySearch, kSearchesAtOnce> room;
  const std::string_view root = page_in(tree, tree.root);
  std::size_t found = 0;
  while (!keys.empty()) {
    const std::span searches(room.data(), std::min(room.size(), keys.size()));
    for (std::size_t i = 0; i < searches.size(); ++i) searches[i] = {keys[i], root};
    keys = keys.subspan(searches.size());
    for (int depth = 0; depth < kMaxDepth && search_level(tree, searches);) ++depth;
    for (const KeySearch& search : searches) found += search.has_found() ? 1U : 0U;
  }
  return found;
}

}  // namespace dkv
