#include "actors/store/lmdb/space/leaf_sample.hpp"

#include <algorithm>
#include <cmath>
#include <unistd.h>

#include "actors/store/lmdb/format/layout.hpp"

namespace dkv::lmdb {

std::string read_pages(int file, const MappedTree& tree, std::uint64_t first, std::size_t count) {
  const std::uint64_t all = tree.file.size() / tree.page_bytes;
  if (first >= all || count > all - first) return {};
  std::string pages(count * tree.page_bytes, '\0');
  const auto offset = static_cast<off_t>(first * tree.page_bytes);
  if (::pread(file, pages.data(), pages.size(), offset) != std::ssize(pages)) return {};
  return pages;
}

std::optional<LeafSample> sample_leaf(int file, const MappedTree& tree, double place) {
  using namespace lmdb_layout;
  LeafSample sample{tree.root, 1, {}};
  for (int depth = 0; depth < kMaxDepth; ++depth) {
    sample.page = read_pages(file, tree, sample.number);
    const std::size_t count = sample.page.empty() ? 0 : node_count(sample.page);
    if (count == 0) break;
    if (u16(sample.page, kFlagsAt) == kLeafPage) return sample;
    const auto nodes = static_cast<double>(count);
    double index = 0;
    place = std::modf(place * nodes, &index);
    const std::string_view node = node_at(sample.page, std::min(count - 1, static_cast<std::size_t>(index)));
    if (node.empty()) break;
    sample.number = child_of(node);
    sample.weight *= nodes;
  }
  return std::nullopt;
}

}  // namespace dkv::lmdb
