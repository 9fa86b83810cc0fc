#include "actors/store/lmdb_scan_guard.hpp"

namespace dkv::lmdb {

namespace {
// A long scan loads so many parents of leaves ahead, because it cannot list leaves without them.
constexpr int kParentsAhead = 64;
// Limits the search for more large values among small ones.
constexpr int kMaxListedNodes = 8192;
}  // namespace

ScanGuard::ScanGuard(const MappedTree& tree, bool is_up, PageCache& cache, ScanStreams& streams,
                     Uncached& missing)
    : tree_(tree),
      is_up_(is_up),
      cache_(cache),
      streams_(streams),
      missing_(missing),
      is_off_(tree.depth == 0 || tree.depth > lmdb_layout::kMaxDepth) {
  cache_.begin_batch();
}

// ---- moving

/// Empty if the file has no such page.
ByteRange ScanGuard::page_below(const Path& path) const {
  if (path.size == 0) return tree_.range_of(tree_.root);
  const std::string_view node = lmdb_layout::node_at(path.last().page, path.last().index);
  return node.empty() ? ByteRange{} : tree_.range_of(lmdb_layout::child_of(node));
}

/// Goes one level down, to the page's first node in that direction.
ScanGuard::Reach ScanGuard::enter(Path& path, bool is_up) const {
  const ByteRange range = page_below(path);
  if (range.size == 0) return Reach::end;
  if (!cache_.has(range)) return Reach::uncached;
  const std::string_view page = tree_.file.substr(range.offset, range.size);
  const std::size_t count = lmdb_layout::node_count(page);
  if (count == 0) return Reach::end;
  path.levels[path.size++] = {page, is_up ? 0 : count - 1, count};
  return Reach::found;
}

ScanGuard::Reach ScanGuard::descend(Path& path, std::size_t depth, bool is_up) const {
  Reach reach = Reach::found;
  while (reach == Reach::found && path.size < depth) reach = enter(path, is_up);
  return reach;
}

/// To the next node at `depth`. If there is none, the path stays as it is.
ScanGuard::Reach ScanGuard::move(Path& path, std::size_t depth, bool is_up) const {
  for (std::size_t size = depth; size > 0; --size) {
    Level& level = path.levels[size - 1];
    if (level.index == (is_up ? level.count - 1 : 0)) continue;
    is_up ? ++level.index : --level.index;
    path.size = size;
    return descend(path, depth, is_up);
  }
  return Reach::end;
}

/// As MDB_SET_RANGE: to the first key at or after `key`. If there is none, to the last key.
ScanGuard::Reach ScanGuard::find(std::string_view key) {
  while (true) {
    if (const Reach reach = enter(path_, true); reach != Reach::found) return reach;
    Level& level = path_.last();
    const bool is_leaf = path_.size == tree_.depth;
    std::size_t low = is_leaf ? 0 : 1;  // a branch's first node has no key
    for (std::size_t end = level.count; low < end;) {
      const std::size_t middle = (low + end) / 2;
      const int order = lmdb_layout::key_of(lmdb_layout::node_at(level.page, middle)).compare(key);
      if (order < 0 || (order == 0 && !is_leaf)) {
        low = middle + 1;
      } else {
        end = middle;
      }
    }
    const bool is_here = is_leaf && low < level.count;
    level.index = is_here ? low : low - 1;
    if (is_leaf) return is_here ? Reach::found : move(path_, tree_.depth, true);
  }
}

bool ScanGuard::seek(std::string_view from) {
  if (is_off_) return true;
  if (!position(from)) return false;
  if (is_off_ || path_.size < 2) return true;
  Path parent = path_;
  --parent.size;
  if (ScanWindow::is_due(streams_, place_of(parent), is_up_))
    list_leaves(parent, ScanWindow::Cause::next_leaves);
  return true;
}

bool ScanGuard::position(std::string_view from) {
  if (from.empty()) return arrive(descend(path_, tree_.depth, is_up_));
  const Reach reach = find(from);
  if (is_up_ || reach == Reach::uncached || path_.size < tree_.depth) return arrive(reach);
  return reach == Reach::end || step();
}

bool ScanGuard::arrive(Reach reach) {
  is_off_ = reach == Reach::end;
  if (reach != Reach::uncached) return true;
  missing_.file = cache_.file();
  if (path_.size > 0 && path_.size + 1 == tree_.depth) {
    list_leaves(path_, ScanWindow::Cause::missing_leaf);
  } else {
    missing_.needed.push_back(page_below(path_));
  }
  return false;
}

bool ScanGuard::read() {
  if (is_off_) return true;
  const ByteRange value = large_value_at(path_);
  if (value.size == 0 || cache_.has(value)) return true;
  missing_.file = cache_.file();
  list_values();
  return false;
}

ByteRange ScanGuard::large_value_at(const Path& path) const {
  return tree_.large_value_of(lmdb_layout::node_at(path.last().page, path.last().index));
}

// ---- reading ahead

double ScanGuard::place_of(const Path& path) const {
  double place = 0;
  for (std::size_t i = path.size; i-- > 0;) {
    const Level& level = path.levels[i];
    const std::size_t passed = is_up_ ? level.index : level.count - 1 - level.index;
    place = (place + static_cast<double>(passed)) / static_cast<double>(level.count);
  }
  return place;
}

/// Requires that the path ends at a parent of leaves.
void ScanGuard::list_leaves(Path path, ScanWindow::Cause cause) {
  missing_.file = cache_.file();
  const std::size_t parents = path.size;
  ScanWindow window(streams_, place_of(path), is_up_, cause, missing_);
  Reach reach = Reach::found;
  for (; reach == Reach::found && !window.is_full(); reach = move(path, parents, is_up_)) {
    const ByteRange leaf = page_below(path);
    if (leaf.size == 0) return;
    window.add(leaf, place_of(path));
  }
  if (reach == Reach::uncached) window.add(page_below(path), place_of(path));
  if (reach == Reach::end || path.size + 1 < parents || !window.is_long()) return;
  for (int i = 0; i < kParentsAhead && move(path, parents - 1, is_up_) == Reach::found; ++i) {
    const ByteRange parent = page_below(path);
    if (parent.size != 0 && !cache_.has(parent)) missing_.ahead.push_back(parent);
  }
}

void ScanGuard::list_values() {
  Path path = path_;
  ScanWindow window(streams_, place_of(path), is_up_, ScanWindow::Cause::missing_value, missing_);
  Reach reach = Reach::found;
  for (int i = 0; i < kMaxListedNodes && reach == Reach::found && !window.is_full(); ++i) {
    if (const ByteRange value = large_value_at(path); value.size != 0) window.add(value, place_of(path));
    reach = move(path, tree_.depth, is_up_);
  }
  if (reach == Reach::uncached) window.add(page_below(path), place_of(path));
}

}  // namespace dkv::lmdb
