// Goes through a tree one step ahead of an LMDB cursor. It stops the scan before it would touch a damaged
// page, or one that is not in the page cache. LMDB still reads each record itself.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "actors/store/lmdb/checks/tree_path.hpp"
#include "actors/store/lmdb/loading/scan_window.hpp"
#include "actors/store/uncached.hpp"

namespace dkv::lmdb {

/// What a scan needs if it must not wait for the disk.
struct ScanCache {
  PageCache& pages;
  ScanStreams& streams;
  Uncached& missing;
};

/// Each function returns whether LMDB can do the same. If not, result() has the damage, or else `missing`
/// says what to load. The guard must not be used again then.
class ScanGuard {
 public:
  /// Without `cache` it waits for the disk. All must outlive it.
  ScanGuard(const MappedTree& tree, CheckMemo& memo, bool is_up, const std::optional<ScanCache>& cache = {});
  ScanGuard(const ScanGuard&) = delete;
  ScanGuard& operator=(const ScanGuard&) = delete;

  /// Up: to the first key at or after `from`. Down: to the last key before it. Empty: to that end of the
  /// tree. Even if it returns true, `missing` may name pages to read ahead.
  bool seek(std::string_view from);
  bool step() { return arrive(path_.move(checker_.tree().depth, is_up_)); }
  /// Before the current value is read. The caller verifies its checksum.
  bool read();
  /// Instead of read(), if the scan skips the current key or ends at it. That key might be damaged.
  bool pass(Store::Check check = Store::Check::header);

  /// Errors: corrupt.
  Result<void> result() const { return is_damaged_ ? Result<void>(checker_.error()) : Result<void>{}; }

 private:
  bool position(std::string_view from);
  bool arrive(Reach reach);
  bool accept(Reach reach);
  void list_leaves(TreePath path, ScanWindow::Cause cause);
  void list_values(std::uint64_t most_bytes);

  const bool is_up_;
  const std::optional<ScanCache> cache_;
  TreeChecker checker_;
  TreePath path_{checker_};
  bool is_at_end_ = false;
  bool is_damaged_ = false;
};

}  // namespace dkv::lmdb
