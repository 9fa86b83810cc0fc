// Loads the pages that a checkpoint is about to change. LMDB would wait for each in turn; this overlaps the
// reads. It does nothing until the writer's thread has had to wait for a page.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/loading/page_cache.hpp"
#include "actors/store/lmdb/loading/prefetch.hpp"
#include "actors/store/memtable.hpp"

namespace dkv::lmdb {

class WriteLoader {
 public:
  explicit WriteLoader(PageCache cache);

  /// Call before each record, with `at` on it. Blocks.
  void before_write(const MappedTree& tree, const Memtable::Cursor& at) {
    if (left_ == 0) load_next(tree, at);
    --left_;
  }

  static constexpr std::size_t kRecordsPerLoad = 512;
  /// For keys of another source: call before each kRecordsPerLoad of them, which `list` appends. Blocks.
  using Lister = std::function<void(std::vector<std::string_view>& keys)>;
  void load(const MappedTree& tree, const Lister& list);

 private:
  void load_next(const MappedTree& tree, const Memtable::Cursor& from);

  PageCache cache_;
  std::size_t left_ = 0;  // records until the next load
  long faults_;           // major page faults of this thread, at the last load
};

}  // namespace dkv::lmdb
