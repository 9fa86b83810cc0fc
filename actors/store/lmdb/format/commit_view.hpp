// The state of an environment after one commit, with everything above its two large trees checked: the meta
// pages, the free list, the list of databases and "meta". The writer makes it, and the reader then uses its
// read transaction. So the reader never touches those pages.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "actors/store/lmdb/compression/dictionary.hpp"
#include "actors/store/lmdb/handles.hpp"
#include "actors/store/lmdb/loading/prefetch.hpp"
#include "actors/store/lmdb/trees.hpp"

namespace dkv::lmdb {

/// Must be gone before its environment is closed.
class CommitView {
 public:
  /// Of the last commit. The writer's thread only. `earlier` is null, or a view of the same file.
  /// Errors: corrupt, io_error.
  static Result<std::shared_ptr<const CommitView>> of(MDB_env* env, const Trees& trees,
                                                      const CommitView* earlier = nullptr);

  /// A transaction belongs to one thread at a time, so each has its own.
  MDB_txn* for_reader() const { return for_reader_.get(); }
  MDB_txn* for_writer() const { return for_writer_.get(); }
  /// Null if the page format is unknown.
  const MappedTree* mapped(Tree tree) const {
    const std::optional<MappedTree>& found = mapped_[static_cast<std::size_t>(tree)];
    return found ? &*found : nullptr;
  }
  const MDB_stat& sizes(Tree tree) const { return sizes_[static_cast<std::size_t>(tree)]; }
  /// Null if the file has none.
  const DictionaryPtr& dictionary() const { return dictionary_; }
  /// How much larger the file would be without compression, both after a compaction.
  std::uint64_t saved_bytes() const { return saved_bytes_; }
  /// What it took to make this view. It grows with the free list and the file.
  std::size_t cost_bytes() const { return cost_bytes_; }
  /// Both show the same commit, but with different free pages. So the disk has changed that list.
  bool contradicts(const CommitView& other) const {
    return transaction_ == other.transaction_ && free_digest_ != other.free_digest_;
  }

 private:
  explicit CommitView(MDB_env* env) : for_reader_(env, MDB_RDONLY), for_writer_(env, MDB_RDONLY) {}
  Result<void> map_trees(MDB_env* env, const Map& map);
  Result<void> read_compression(MDB_dbi meta, const CommitView* earlier);

  Transaction for_reader_;
  Transaction for_writer_;
  std::uint64_t transaction_ = 0;
  std::uint64_t free_digest_ = 0;
  std::size_t cost_bytes_ = 0;
  DictionaryPtr dictionary_;
  std::uint64_t saved_bytes_ = 0;
  std::vector<bool> foreign_pages_;
  std::array<std::optional<MappedTree>, kTreeCount> mapped_;
  std::array<MDB_stat, kTreeCount> sizes_{};
};

}  // namespace dkv::lmdb
