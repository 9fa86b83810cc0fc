#include "gateway/recovery/salvage/salvage_walker.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace dkv {

namespace {

namespace layout = lmdb_layout;

/// Empty unless all of it can be read.
std::string read_exactly(const File& file, std::uint64_t offset, std::uint64_t bytes) {
  if (offset > file.size() || bytes > file.size() - offset) return {};
  auto read = file.read(offset, bytes);
  return read && read->size() == bytes ? std::move(*read) : std::string();
}

/// The second meta page is the better witness: it stands at the offset that it names.
std::optional<std::uint64_t> find_page_bytes(const File& file) {
  for (std::uint64_t bytes = layout::kMinPageBytes; bytes <= layout::kMaxPageBytes; bytes *= 2) {
    if (layout::known_page_bytes(read_exactly(file, bytes, layout::kFormatBytes)) == bytes) return bytes;
  }
  return layout::known_page_bytes(read_exactly(file, 0, layout::kFormatBytes));
}

}  // namespace

SalvageWalker::SalvageWalker(const File& file, std::uint64_t page_bytes)
    : file_(&file), page_bytes_(page_bytes), pages_(file.size() / page_bytes), visited_(pages_) {}

std::optional<SalvageWalker> SalvageWalker::open(const File& file, std::uint64_t number) {
  const auto page_bytes = find_page_bytes(file);
  if (!page_bytes) return std::nullopt;
  SalvageWalker walker(file, *page_bytes);
  const std::string meta = walker.read_page(number);
  if (meta.empty() ||
      (layout::u16(meta, layout::kFlagsAt) != layout::kMetaPage && !layout::known_page_bytes(meta)))
    return std::nullopt;
  walker.meta_ = layout::decode_meta(meta);
  walker.read_free_pages(walker.meta_.free);
  return walker;
}

void SalvageWalker::read_free_pages(const Tree& tree) {
  std::vector<bool> free(pages_);
  std::uint64_t entries = 0;
  std::uint64_t last_freed_by = meta_.transaction;
  bool is_whole = true;
  constexpr std::size_t kWord = sizeof(std::uint64_t);
  const Visitor visitor{.accepts =
                            [](std::string_view key, std::string_view list) {
                              return key.size() == kWord && list.size() >= kWord &&
                                     layout::u64(list, 0) < list.size() / kWord;
                            },
                        .take =
                            [&](std::string_view key, std::string_view list, bool) {
                              last_freed_by = layout::u64(key, 0);
                              ++entries;
                              for (std::uint64_t i = 1; i <= layout::u64(list, 0); ++i) {
                                if (const std::uint64_t page = layout::u64(list, i * kWord); page < pages_)
                                  free[page] = true;
                              }
                            },
                        .gap = [&] { is_whole = false; }};
  if (tree.entries != 0 || tree.depth != 0)
    walk_page(tree.root, tree.depth, {.range = {}, .order = layout::KeyOrder::numbers}, visitor);
  // Every commit frees pages, so an old version of the list ends with another transaction.
  knows_free_pages_ = is_whole && entries == tree.entries && last_freed_by == meta_.transaction;
  if (knows_free_pages_) free_ = std::move(free);
}

std::string SalvageWalker::read_at(std::uint64_t number) const {
  return number < pages_ ? read_exactly(*file_, number * page_bytes_, page_bytes_) : std::string();
}

/// Also finds a page that has changed places with another. Empty if there is none with this number.
std::string SalvageWalker::read_page(std::uint64_t number) const {
  std::string page = read_at(number);
  if (!page.empty() && layout::u64(page, 0) != number) page = read_at(layout::u64(page, 0));
  return !page.empty() && layout::u64(page, 0) == number ? page : std::string();
}

bool SalvageWalker::fits(const std::string& page, std::uint64_t number, const Slot& slot) {
  return !page.empty() && !layout::check_page(page, number, slot.is_leaf, slot.range, slot.order);
}

/// A branch leads to a page that the free list has, so one of the two is damaged. If the page fits, it may
/// still be an old version, to which a flipped bit in the branch leads. The current version is then one bit
/// away.
bool SalvageWalker::is_in_use_after_all(const std::string& page, std::uint64_t number, const Slot& slot) {
  if (!fits(page, number, slot)) return false;
  knows_free_pages_ = false;
  for (std::uint64_t bit = 1; bit < 2 * pages_; bit *= 2) {
    if (!is_free(number ^ bit) && fits(read_page(number ^ bit), number ^ bit, slot)) return false;
  }
  return true;
}

std::optional<SalvageWalker::Tree> SalvageWalker::find_tree(std::string_view name) {
  std::optional<Tree> found;
  visited_.assign(pages_, false);
  walk(meta_.names, {.accepts = [](std::string_view,
                                   std::string_view value) { return value.size() == layout::kTreeBytes; },
                     .take =
                         [&](std::string_view key, std::string_view value, bool) {
                           if (key == name) found = layout::decode_tree(value);
                         },
                     .gap = [] {}});
  return found;
}

void SalvageWalker::walk(const Tree& tree, const Visitor& visitor) {
  if (tree.entries != 0 || tree.depth != 0) walk_page(tree.root, tree.depth, {}, visitor);
}

/// `levels` counts this page and those below it.
// NOLINTNEXTLINE(misc-no-recursion): at most kMaxDepth deep
void SalvageWalker::walk_page(std::uint64_t number, std::uint16_t levels, const Slot& slot,
                              const Visitor& visitor) {
  const Slot here{.is_leaf = levels == 1, .range = slot.range, .order = slot.order};
  const std::string page = levels == 0 || levels > layout::kMaxDepth ? std::string() : read_page(number);
  if (page.empty() || visited_[number] || (is_free(number) && !is_in_use_after_all(page, number, here)))
    return visitor.gap();
  const bool is_sound = fits(page, number, here);
  if (here.is_leaf && !layout::check_header(page, number, true)) {
    // With keys outside its range, the branch may be at fault. The page is left to walk_unvisited().
    if (knows_free_pages_ && layout::check_range(page, here.range)) return visitor.gap();
    visited_[number] = true;
    return walk_leaf(page, is_sound, here, visitor);
  }
  if (!is_sound) return visitor.gap();
  for (std::size_t i = 0; i < layout::node_count(page); ++i) {
    walk_page(layout::child_of(layout::node_at(page, i)), static_cast<std::uint16_t>(levels - 1),
              {.range = layout::range_of_child(page, i, slot.range), .order = slot.order}, visitor);
  }
}

void SalvageWalker::walk_leaf(const std::string& page, bool is_sound, const Slot& slot,
                              const Visitor& visitor) {
  if (!is_sound) visitor.gap();
  std::set<std::string_view> keys;  // a damaged offset may lead to another entry
  for (std::size_t i = 0; i < layout::node_count(page); ++i) {
    const std::string_view key = layout::key_of(layout::node_at(page, i));
    const bool is_in_range =
        (!slot.range.low || key >= *slot.range.low) && (!slot.range.high || key < *slot.range.high);
    const auto value = is_sound || is_in_range ? intact_value(page, i, visitor) : std::nullopt;
    if (value && keys.insert(key).second) {
      visitor.take(key, *value, is_sound);
    } else {
      visitor.gap();
    }
  }
}

std::optional<std::string> SalvageWalker::intact_value(const std::string& page, std::size_t index,
                                                       const Visitor& visitor) {
  const std::string_view node = layout::node_at(page, index);
  // A deleted node may still stand in the page's free space.
  if (node.empty() || page.size() - node.size() < layout::u16(page, layout::kUpperAt) ||
      layout::node_bytes(node, true) > node.size())
    return std::nullopt;
  const std::string_view key = layout::key_of(node);
  std::string value(layout::payload_of(node));
  if (layout::u16(node, layout::kNodeFlagsAt) == layout::kOnOverflowPages) {
    const std::uint64_t first = layout::u64(value, 0);
    value = read_large_value(first, layout::u32(node, 0));
    if (is_free(first)) {
      if (visitor.accepts(key, value)) knows_free_pages_ = false;  // an old value, or a damaged free list
      return std::nullopt;
    }
  }
  return visitor.accepts(key, value) ? std::optional(std::move(value)) : std::nullopt;
}

/// Empty if it cannot be read.
std::string SalvageWalker::read_large_value(std::uint64_t first_page, std::uint64_t bytes) const {
  const std::string page = read_page(first_page);
  if (page.empty()) return {};
  const std::string head = page.substr(layout::kPageHeaderBytes, bytes);
  return head + read_exactly(*file_, (first_page + 1) * page_bytes_, bytes - head.size());
}

void SalvageWalker::walk_unvisited(const Visitor& visitor) {
  const Visitor unplaced{
      .accepts = visitor.accepts,
      .take = [&](std::string_view key, std::string_view value, bool) { visitor.take(key, value, false); },
      .gap = [] {}};
  // Later pages are of a transaction that did not commit.
  for (std::uint64_t number = 2; number < pages_ && number <= meta_.last_page && knows_free_pages_;
       ++number) {
    const std::string page = is_free(number) || visited_[number] ? std::string() : read_page(number);
    if (page.empty()) continue;
    if (layout::u16(page, layout::kFlagsAt) == layout::kOverflowPage) {
      // The pages of a large value have no headers, so a value could imitate a leaf.
      number += std::max<std::uint64_t>(layout::u32(page, layout::kLowerAt), 1) - 1;
    } else if (!layout::check_header(page, number, true)) {
      walk_leaf(page, true, {}, unplaced);
    }
  }
}

}  // namespace dkv
