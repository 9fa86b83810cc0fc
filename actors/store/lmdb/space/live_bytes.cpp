#include "actors/store/lmdb/space/live_bytes.hpp"

#include <cmath>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/space/leaf_sample.hpp"

namespace dkv::lmdb {

namespace {

constexpr int kSampledLeaves = 32;
// The meta pages, the main database, "meta", the free list, and the free pages of the last transactions.
constexpr std::uint64_t kOverheadPages = 16;

/// The part of its leaves that a tree would keep.
double packed_share(int file, const MappedTree& tree) {
  using namespace lmdb_layout;
  const auto usable = static_cast<double>(tree.page_bytes - kPageHeaderBytes);
  double weights = 0;
  double shares = 0;
  for (int i = 0; i < kSampledLeaves; ++i) {
    const auto sample = sample_leaf(file, tree, (i + 0.5) / kSampledLeaves);
    if (!sample) continue;
    const auto nodes = static_cast<double>(node_count(sample->page));
    const double used = usable - (u16(sample->page, kUpperAt) - u16(sample->page, kLowerAt));
    if (used <= 0 || used > usable) continue;
    weights += sample->weight;
    shares += sample->weight * (nodes / std::floor(usable * nodes / used));
  }
  return weights > 0 ? shares / weights : 1;
}

}  // namespace

std::uint64_t estimate_live_bytes(MDB_env* env, const CommitView& view, const RecordGrowth& growth) {
  mdb_filehandle_t file = -1;
  if (mdb_env_get_fd(env, &file) != 0) return UINT64_MAX;
  std::uint64_t pages = kOverheadPages;
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    const MDB_stat& about = view.sizes(tree);
    const MappedTree* mapped = view.mapped(tree);
    const double share = mapped != nullptr && mapped->depth > 0 ? packed_share(file, *mapped) : 1;
    const auto unpacked = static_cast<double>(about.ms_branch_pages + about.ms_leaf_pages);
    const auto overflow = static_cast<double>(about.ms_overflow_pages);
    const RecordGrowth factors = tree == Tree::records ? growth : RecordGrowth{};
    pages +=
        static_cast<std::uint64_t>(std::ceil(factors.small * share * unpacked + factors.large * overflow));
  }
  return pages * view.sizes(Tree::records).ms_psize;
}

}  // namespace dkv::lmdb
