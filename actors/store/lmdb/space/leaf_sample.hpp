// Reads single pages of a tree, for estimates. It avoids the map, where a page that cannot be read ends the
// process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "actors/store/lmdb/loading/prefetch.hpp"

namespace dkv::lmdb {

/// Unchecked. Empty if the file lacks one of the pages, or cannot be read.
std::string read_pages(int file, const MappedTree& tree, std::uint64_t first, std::size_t count = 1);

struct LeafSample {
  std::uint32_t number = 0;
  double weight = 1;  // the inverse of its chance to be chosen
  std::string page;   // it has nodes, but is otherwise unchecked
};

/// The leaf at `place`, from 0 to 1 in key order. Nothing if damage is in the way.
std::optional<LeafSample> sample_leaf(int file, const MappedTree& tree, double place);

}  // namespace dkv::lmdb
