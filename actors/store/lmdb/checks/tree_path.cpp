#include "actors/store/lmdb/checks/tree_path.hpp"

namespace dkv::lmdb {

TreePath TreePath::parent() const {
  TreePath above = *this;
  --above.size_;
  return above;
}

std::uint32_t TreePath::number_below() const {
  return size_ == 0 ? checker_->tree().root : lmdb_layout::child_of(node());
}

double TreePath::progress(bool is_up) const {
  double share = 0;
  for (std::size_t i = size_; i-- > 0;) {
    const Level& level = levels_[i];
    share = (share + (is_up ? level.index : level.count - 1 - level.index)) / level.count;
  }
  return share;
}

/// Of the page below the first `size` levels.
lmdb_layout::KeyBounds TreePath::range_below(std::size_t size) const {
  lmdb_layout::KeyBounds range;
  for (std::size_t i = size; i-- > 0 && !(range.low && range.high);) {
    const std::size_t index = levels_[i].index;
    const auto key_at = [&](std::size_t at) {
      return lmdb_layout::key_of(lmdb_layout::node_at(page_at(i), at));
    };
    if (!range.low && index > 0) range.low = key_at(index);
    if (!range.high && index + 1 < levels_[i].count) range.high = key_at(index + 1);
  }
  return range;
}

Reach TreePath::enter(bool is_up) {
  std::string_view page;
  const bool is_leaf = size_ + 1 == checker_->tree().depth;
  const lmdb_layout::KeyBounds range = range_below(size_);
  const Reach reach = checker_->check_page(number_below(), is_leaf, range, page);
  if (reach != Reach::found) return reach;
  leaf_high_ = range.high;
  const auto count = static_cast<std::uint16_t>(lmdb_layout::node_count(page));
  levels_[size_++] = {page.data(), static_cast<std::uint16_t>(is_up ? 0 : count - 1), count};
  return Reach::found;
}

Reach TreePath::check_stop() const {
  return is_at_leaf() ? checker_->check_node(page(), levels_[size_ - 1].index) : Reach::found;
}

Reach TreePath::descend(std::size_t depth, bool is_up) {
  if (checker_->tree().depth == 0) return Reach::end;
  while (size_ < depth) {
    if (const Reach reach = enter(is_up); reach != Reach::found) return reach;
  }
  return check_stop();
}

Reach TreePath::move(std::size_t depth, bool is_up) {
  for (std::size_t size = depth; size > 0; --size) {
    Level& level = levels_[size - 1];
    if (level.index == (is_up ? level.count - 1 : 0)) continue;
    is_up ? ++level.index : --level.index;
    size_ = size;
    return descend(depth, is_up);
  }
  return Reach::end;
}

/// A checkpoint's keys ascend, so the next one is often a few nodes on. False: it may be in another leaf.
bool TreePath::advance_in_leaf(std::string_view key) {
  Level& level = levels_[size_ - 1];
  const std::string_view leaf = page();
  const auto compare = [&](std::size_t index) {
    return key.compare(lmdb_layout::key_of(lmdb_layout::node_at(leaf, index)));
  };
  order_ = compare(level.index);
  if (order_ < 0) return level.index > 0 && compare(level.index - 1U) > 0;
  if (order_ > 0 && leaf_high_ && key >= *leaf_high_) return false;
  while (order_ > 0 && level.index + 1 < level.count) order_ = compare(++level.index);
  return true;
}

Reach TreePath::find(std::string_view key) {
  if (checker_->tree().depth == 0) return Reach::end;
  if (is_at_leaf() && advance_in_leaf(key)) return check_stop();
  // The page above may lead to the next leaf too.
  size_ -= is_at_leaf() ? 1U : size_;
  if (size_ > 0) {
    const lmdb_layout::KeyBounds range = range_below(size_ - 1);
    if ((range.low && key < *range.low) || (range.high && key >= *range.high)) size_ = 0;
  }
  for (bool is_entered = size_ > 0;; is_entered = false) {
    if (!is_entered) {
      if (const Reach reach = enter(true); reach != Reach::found) return reach;
    }
    const auto place = lmdb_layout::search(page(), key);
    if (!place) return checker_->fail(page(), "an entry is unreadable");
    Level& level = levels_[size_ - 1];
    const bool is_after = is_at_leaf() ? place->index == level.count : !place->is_exact;
    level.index = static_cast<std::uint16_t>(place->index - (is_after ? 1 : 0));
    order_ = place->is_exact ? 0 : is_after ? 1 : -1;
    if (is_at_leaf()) return check_stop();
  }
}

Reach TreePath::check_neighbor(bool is_up) const {
  const Level& level = levels_[size_ - 1];
  if (level.index != (is_up ? level.count - 1 : 0)) {
    const std::size_t index = is_up ? level.index + 1U : level.index - 1U;
    const Reach reach = checker_->check_node(page(), index);
    return reach == Reach::found ? checker_->check_head(lmdb_layout::node_at(page(), index)) : reach;
  }
  TreePath other = *this;
  const Reach reach = other.move(size_, is_up);
  if (reach == Reach::end) return Reach::found;
  return reach == Reach::found ? checker_->check_head(other.node()) : reach;
}

/// In ascending order, because the checker remembers the last one.
Reach TreePath::check_neighbors() const {
  Reach reach = order_ < 0 ? check_neighbor(false) : Reach::found;
  if (reach == Reach::found) reach = checker_->check_head(node());
  return reach == Reach::found && order_ > 0 ? check_neighbor(true) : reach;
}

}  // namespace dkv::lmdb
