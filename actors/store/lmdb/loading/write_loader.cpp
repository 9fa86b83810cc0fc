#include "actors/store/lmdb/loading/write_loader.hpp"

#include <string_view>
#include <utility>
#include <vector>

namespace dkv::lmdb {

WriteLoader::WriteLoader(PageCache cache) : cache_(std::move(cache)), faults_(major_faults_of_thread()) {}

void WriteLoader::load_next(const MappedTree& tree, const Memtable::Cursor& from) {
  left_ = kRecordsPerLoad;
  load(tree, [&](std::vector<std::string_view>& keys) {
    for (Memtable::Cursor at = from; !at.at_end() && keys.size() < kRecordsPerLoad; at.next())
      keys.push_back(at.key());
  });
}

void WriteLoader::load(const MappedTree& tree, const Lister& list) {
  const long faults = major_faults_of_thread();
  if (faults == faults_) return;
  std::vector<std::string_view> keys;
  list(keys);
  // Each round reaches one level further down. After an error, LMDB's own read reports it.
  for (std::size_t round = 0; round <= tree.depth; ++round) {
    Uncached missing;
    const CacheCheck check{cache_, missing};
    prefetch_records(tree, keys, &check);
    if (missing.empty() && round == 0) faults_ = faults;
    if (missing.empty() || !missing.load()) return;
  }
}

}  // namespace dkv::lmdb
