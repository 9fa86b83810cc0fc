#include "actors/store/lmdb/live_bytes.hpp"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <unistd.h>

namespace dkv::lmdb {

namespace {

constexpr int kSampledLeaves = 32;
// The meta pages, the main database, "meta", the free list, and the free pages of the last transactions.
constexpr std::uint64_t kOverheadPages = 16;

struct LeafSample {
  double weight = 1;  // how many leaves it stands for
  double share = 1;   // of a packed page, that its nodes would take
  double nodes = 0;
  std::string first_key;
};

/// The leaf at `place`, from 0 to 1. It avoids the map, where a page that cannot be read ends the process.
std::optional<LeafSample> sample_leaf(int file, const MappedTree& tree, double place) {
  using namespace lmdb_layout;
  LeafSample sample;
  std::string page(tree.page_bytes, '\0');
  std::uint32_t number = tree.root;
  for (int depth = 0; depth < kMaxDepth; ++depth) {
    const auto offset = static_cast<off_t>(std::uint64_t{number} * page.size());
    const std::size_t count =
        ::pread(file, page.data(), page.size(), offset) == std::ssize(page) ? node_count(page) : 0;
    if (count == 0) break;
    const auto nodes = static_cast<double>(count);
    if (u16(page, kFlagsAt) == kLeafPage) {
      const auto usable = static_cast<double>(page.size() - kPageHeaderBytes);
      const double used = usable - (u16(page, kUpperAt) - u16(page, kLowerAt));
      if (used <= 0 || used > usable) break;
      sample.share = nodes / std::floor(usable * nodes / used);
      sample.nodes = nodes;
      if (const std::string_view first = node_at(page, 0); !first.empty()) sample.first_key = key_of(first);
      return sample;
    }
    double index = 0;
    place = std::modf(place * nodes, &index);
    const std::string_view node = node_at(page, std::min(count - 1, static_cast<std::size_t>(index)));
    if (node.empty()) break;
    number = child_of(node);
    sample.weight *= nodes;
  }
  return std::nullopt;
}

/// The part of its leaves that a tree would keep.
double packed_share(int file, const MappedTree& tree) {
  double weights = 0;
  double shares = 0;
  for (int i = 0; i < kSampledLeaves; ++i) {
    const auto sample = sample_leaf(file, tree, (i + 0.5) / kSampledLeaves);
    if (!sample) continue;
    weights += sample->weight;
    shares += sample->weight * sample->share;
  }
  return weights > 0 ? shares / weights : 1;
}

}  // namespace

std::uint64_t estimate_live_bytes(MDB_env* env, const CommitView& view) {
  mdb_filehandle_t file = -1;
  if (mdb_env_get_fd(env, &file) != 0) return UINT64_MAX;
  std::uint64_t pages = kOverheadPages;
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    const MDB_stat& about = view.sizes(tree);
    const MappedTree* mapped = view.mapped(tree);
    const double share = mapped != nullptr && mapped->depth > 0 ? packed_share(file, *mapped) : 1;
    const auto unpacked = static_cast<double>(about.ms_branch_pages + about.ms_leaf_pages);
    pages += static_cast<std::uint64_t>(std::ceil(share * unpacked)) + about.ms_overflow_pages;
  }
  return pages * view.sizes(Tree::records).ms_psize;
}

std::vector<SampledKey> sample_keys(MDB_env* env, const CommitView& view) {
  const auto records = static_cast<double>(view.sizes(Tree::records).ms_entries);
  const MappedTree* tree = view.mapped(Tree::records);
  mdb_filehandle_t file = -1;
  mdb_env_get_fd(env, &file);
  std::vector<SampledKey> keys;
  double sum = 0;
  for (int i = 0; tree != nullptr && tree->depth > 0 && i < kSampledLeaves; ++i) {
    const auto leaf = sample_leaf(file, *tree, static_cast<double>(i) / kSampledLeaves);
    if (!leaf) continue;
    if (keys.empty() || leaf->first_key > keys.back().key) keys.push_back({leaf->first_key});
    keys.back().records += leaf->weight * leaf->nodes;
    sum += leaf->weight * leaf->nodes;
  }
  for (SampledKey& key : keys) key.records *= records / sum;
  if (keys.empty()) keys.push_back({"", records});
  return keys;
}

}  // namespace dkv::lmdb
