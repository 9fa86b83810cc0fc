// Estimates how much a restore adds to each node's stores. It assumes full pages, as after a compaction.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "messages/operation.hpp"
#include "topology/topology.hpp"

namespace dkv {

class SpaceForecast {
 public:
  void add(const Operation& put);
  /// A record that is deleted or overwritten. `found` is its read, which may omit the value.
  void remove(std::string_view key, const OperationResult& found);

  /// The part of their space that the compressible records would keep. It compresses a sample.
  double compressed_share() const;
  /// The growth of the node's durable copies in bytes. A share of 1 means plain values.
  std::uint64_t growth_of(const Topology& topology, NodeId node, double compressed_share) const;

 private:
  struct Growth {
    double compressible_bytes = 0;
    double other_bytes = 0;
  };
  struct Sampled {
    std::string key;
    std::string value;
  };

  void count(std::string_view key, std::size_t value_bytes, std::size_t type_bytes, bool expires, int sign);
  void sample(const Operation& put);

  std::vector<Growth> slots_ = std::vector<Growth>(kSlotCount);
  /// The records with the lowest random ranks. A record's chance is proportional to its size.
  std::multimap<double, Sampled> sample_;
  std::size_t sample_bytes_ = 0;
  double rank_limit_ = HUGE_VAL;  // of the last record that was dropped
  std::mt19937_64 random_;
};

}  // namespace dkv
