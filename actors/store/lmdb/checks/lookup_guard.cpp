#include "actors/store/lmdb/checks/lookup_guard.hpp"

#include <algorithm>

#include "actors/store/lmdb/checks/tree_path.hpp"

namespace dkv::lmdb {

namespace {

// Keys are looked up in the order of their prefetch, but some are skipped.
constexpr std::size_t kMostSkippedKeys = 8;

/// Both neighbors of the missing key are in its leaf. Then the branches above cannot have hidden it.
bool is_inside_leaf(const Landing& miss) {
  return !miss.leaf.empty() && miss.index > 0 && miss.index < lmdb_layout::node_count(miss.leaf);
}

Reach check_hit(TreeChecker& checker, const Landing& hit) {
  std::string_view value;
  Reach reach = checker.check_header(hit.leaf, true);
  if (reach == Reach::found) reach = checker.check_node(hit.leaf, hit.index);
  return reach == Reach::found ? checker.check_value(lmdb_layout::node_at(hit.leaf, hit.index), value)
                               : reach;
}

Reach check_miss_inside_leaf(TreeChecker& checker, const Landing& miss) {
  Reach reach = checker.check_header(miss.leaf, true);
  if (reach == Reach::found) reach = checker.check_layout(miss.leaf);
  for (const std::size_t index : {miss.index - 1, miss.index}) {
    if (reach == Reach::found) reach = checker.check_node(miss.leaf, index);
    if (reach == Reach::found) reach = checker.check_head(lmdb_layout::node_at(miss.leaf, index));
  }
  return reach;
}

Reach check_whole_path(TreeChecker& checker, std::string_view key) {
  TreePath path(checker);
  const Reach reach = path.find(key);
  return reach == Reach::found ? path.check_neighbors() : reach;
}

void list_if_uncached(Reach reach, const TreeChecker& checker, const CacheCheck& check) {
  if (reach != Reach::uncached) return;
  check.missing.file = check.cache.file();
  check.missing.needed.push_back(checker.missing());
}

}  // namespace

std::size_t LookupGuard::prefetch(const MappedTree& tree, std::span<const std::string_view> keys,
                                  const CacheCheck* check) {
  landings_.resize(keys.size());
  const std::size_t found = prefetch_records(tree, keys, check, landings_);
  keys_.clear();
  key_starts_.assign(1, 0);
  last_recalled_ = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    key_starts_.push_back(keys_.append(keys[i]).size());
    Landing& landing = landings_[i];
    if (landing.leaf.empty()) continue;
    if (!landing.is_hit) {
      landing.is_true_miss = prepare_miss(tree, keys[i], landing, check);
    } else if (check != nullptr && i >= check->whole_records) {
      const std::string_view node = lmdb_layout::node_at(landing.leaf, landing.index);
      if (tree.large_value_of(node).size == 0) continue;
      TreeChecker checker(tree, memo_, &check->cache);
      list_if_uncached(checker.check_head(node), checker, *check);
    }
  }
  return found;
}

/// Fetches the neighbors, or lists their pages if they lie outside the leaf. True if that has checked them.
bool LookupGuard::prepare_miss(const MappedTree& tree, std::string_view key, const Landing& landing,
                               const CacheCheck* check) {
  memo_.prefetch(tree.number_of(landing.leaf));
  bool needs_other_pages = !is_inside_leaf(landing);
  for (std::size_t index = landing.index - 1; !needs_other_pages && index <= landing.index; ++index) {
    const std::string_view node = lmdb_layout::node_at(landing.leaf, index);
    needs_other_pages = node.empty() || lmdb_layout::u16(node, lmdb_layout::kNodeFlagsAt) != 0;
    if (!needs_other_pages) fetch_bytes(node.substr(0, lmdb_layout::node_bytes(node, true)));
  }
  if (!needs_other_pages || check == nullptr) return false;
  TreeChecker checker(tree, memo_, &check->cache);
  const Reach reach = check_whole_path(checker, key);
  list_if_uncached(reach, checker, *check);
  return reach == Reach::found;
}

const Landing* LookupGuard::recall(std::string_view key) {
  const std::size_t end = std::min(landings_.size(), last_recalled_ + kMostSkippedKeys);
  const auto is_at = [&](std::size_t i) {
    return key == std::string_view(keys_.data() + key_starts_[i], key_starts_[i + 1] - key_starts_[i]);
  };
  if (last_recalled_ + 1 < end && is_at(last_recalled_ + 1)) return &landings_[++last_recalled_];
  for (std::size_t i = last_recalled_; i < end; ++i) {
    if (is_at(i)) return &landings_[last_recalled_ = i];
  }
  return nullptr;
}

Result<void> LookupGuard::before_get(const MappedTree& tree, std::string_view key) {
  Landing searched;
  const Landing* landing = recall(key);
  if (landing == nullptr) {
    prefetch_records(tree, {&key, 1}, nullptr, {&searched, 1});
    landing = &searched;
  }
  if (landing->is_true_miss) return {};
  TreeChecker checker(tree, memo_);
  const Reach reach = landing->is_hit            ? check_hit(checker, *landing)
                      : is_inside_leaf(*landing) ? check_miss_inside_leaf(checker, *landing)
                                                 : check_whole_path(checker, key);
  if (reach == Reach::damaged) return checker.error();
  return {};
}

}  // namespace dkv::lmdb
