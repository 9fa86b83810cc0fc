#include "actors/store/lmdb/checks/scan_guard.hpp"

#include <algorithm>

namespace dkv::lmdb {

namespace {
// A long scan loads so many parents of leaves ahead, because it cannot list leaves without them.
constexpr int kParentsAhead = 64;
// Limits the search for more large values among small ones.
constexpr int kMaxListedNodes = 8192;
}  // namespace

ScanGuard::ScanGuard(const MappedTree& tree, CheckMemo& memo, bool is_up,
                     const std::optional<ScanCache>& cache)
    : is_up_(is_up), cache_(cache), checker_(tree, memo, cache ? &cache->pages : nullptr) {
  if (cache_) cache_->pages.begin_batch();
}

// ---- moving

bool ScanGuard::seek(std::string_view from) {
  if (!position(from)) return false;
  if (!cache_ || is_at_end_ || path_.size() < 2) return true;
  const TreePath parent = path_.parent();
  if (ScanWindow::is_due(cache_->streams, parent.progress(is_up_), is_up_))
    list_leaves(parent, ScanWindow::Cause::next_leaves);
  return true;
}

bool ScanGuard::position(std::string_view from) {
  if (from.empty()) return arrive(path_.descend(checker_.tree().depth, is_up_));
  if (!arrive(path_.find(from))) return false;
  if (is_at_end_) return true;
  if (!accept(path_.check_neighbors())) return false;
  const bool is_before_from = path_.order() > 0;
  return is_before_from != is_up_ || step();
}

/// After a move of the path.
bool ScanGuard::arrive(Reach reach) {
  is_at_end_ = reach == Reach::end;
  if (reach != Reach::uncached || path_.size() == 0 || path_.size() + 1 != checker_.tree().depth)
    return accept(reach);
  list_leaves(path_, ScanWindow::Cause::missing_leaf);
  return false;
}

bool ScanGuard::accept(Reach reach) {
  is_damaged_ = reach == Reach::damaged;
  if (reach != Reach::uncached) return !is_damaged_;
  cache_->missing.file = cache_->pages.file();
  cache_->missing.needed.push_back(checker_.missing());
  return false;
}

bool ScanGuard::read() {
  if (is_at_end_) return true;
  const std::string_view node = path_.node();
  const ByteRange large = checker_.tree().large_value_of(node);
  if (cache_ && large.size != 0 && !cache_->pages.has(large)) {
    list_values(UINT64_MAX);
    return false;
  }
  std::string_view value;
  return accept(checker_.check_value(node, value));
}

bool ScanGuard::pass(Store::Check check) {
  if (is_at_end_) return true;
  const std::string_view node = path_.node();
  const ByteRange large = checker_.tree().large_value_of(node);
  if (cache_ && large.size != 0 && !cache_->pages.has(large.offset)) {
    list_values(checker_.tree().page_bytes - lmdb_layout::kPageHeaderBytes);
    return false;
  }
  const Reach reach = checker_.check_head(node, check);
  if (reach != Reach::uncached) return accept(reach);
  // An older record must be read whole, and probably the next ones too.
  const bool is_value = checker_.missing().size > checker_.tree().page_bytes;
  if (!is_value) return accept(reach);
  list_values(UINT64_MAX);
  return false;
}

// ---- reading ahead

/// Requires that the path ends at a parent of leaves.
void ScanGuard::list_leaves(TreePath path, ScanWindow::Cause cause) {
  Uncached& missing = cache_->missing;
  missing.file = cache_->pages.file();
  const std::size_t parents = path.size();
  ScanWindow window(cache_->streams, path.progress(is_up_), is_up_, cause, missing);
  Reach reach = Reach::found;
  for (; reach == Reach::found && !window.is_full(); reach = path.move(parents, is_up_)) {
    const ByteRange leaf = path.page_below();
    if (leaf.size == 0) return;
    window.add(leaf, path.progress(is_up_));
  }
  if (reach == Reach::uncached) window.add(path.page_below(), path.progress(is_up_));
  if (reach == Reach::end || reach == Reach::damaged || path.size() + 1 < parents || !window.is_long())
    return;
  for (int i = 0; i < kParentsAhead && path.move(parents - 1, is_up_) == Reach::found; ++i) {
    const ByteRange parent = path.page_below();
    if (parent.size != 0 && !cache_->pages.has(parent)) missing.ahead.push_back(parent);
  }
}

/// Lists up to `most_bytes` of each large value.
void ScanGuard::list_values(std::uint64_t most_bytes) {
  cache_->missing.file = cache_->pages.file();
  TreePath path = path_;
  ScanWindow window(cache_->streams, path.progress(is_up_), is_up_, ScanWindow::Cause::missing_value,
                    cache_->missing);
  Reach reach = Reach::found;
  for (int i = 0; i < kMaxListedNodes && reach == Reach::found && !window.is_full(); ++i) {
    if (const ByteRange value = checker_.tree().large_value_of(path.node()); value.size != 0)
      window.add({value.offset, std::min(value.size, most_bytes)}, path.progress(is_up_));
    reach = path.move(checker_.tree().depth, is_up_);
  }
  if (reach == Reach::uncached) window.add(path.page_below(), path.progress(is_up_));
}

}  // namespace dkv::lmdb
