// Chooses records from all over a store, by their bytes. It reads a bounded number of pages, and the same
// store always gives the same sample. Damage only makes the sample smaller.
//
// If the page format is unknown, only the start of a large store is sampled. The writer's thread only.
#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "actors/store/lmdb/environment.hpp"

namespace dkv::lmdb {

/// Its views are valid during the visit.
struct SampledRecord {
  std::string_view key;
  std::string_view value;     // plain. Empty if it is never compressed
  std::size_t footprint = 0;  // what it takes of a compacted file, as it is stored now
  bool is_large = false;      // it is on overflow pages
  double weight = 1;          // how many records it stands for
};

using SampleVisitor = std::function<void(const SampledRecord&)>;

/// Visits about 4 MiB of values that have passed their checksums. `env` must be open.
void sample_for_training(const Environment& env, const SampleVisitor& visit);

/// Visits other records than that, unless the store is small. A few leaves may refer to most of a store's
/// bytes, so this looks for large values among the file's pages. Those come unverified and without a key, and
/// their weights are comparable only with each other.
void sample_for_estimate(const Environment& env, const SampleVisitor& visit);

}  // namespace dkv::lmdb
