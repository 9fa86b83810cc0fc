// Keeps 1 MiB of the values that it is offered, and trains a dictionary on them. Each byte has the same
// chance, whenever it is offered.
#pragma once

#include <cstddef>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/environment.hpp"

namespace dkv::lmdb {

class ValueSample {
 public:
  /// The value stands for `weight` of its kind. Ignores a record that is never compressed.
  void add(std::string_view key, std::string_view value, double weight = 1);
  /// Offers a sample of the stored values. `env` must be open. The writer's thread only.
  void add_stored(const Environment& env);
  /// The blank dictionary if the values are too few, or compress as well without a trained one.
  DictionaryPtr train();

 private:
  struct Piece {
    double rank = 0;  // random; the lowest are kept
    std::string bytes;
  };

  std::vector<Piece> pieces_;  // a heap, with the highest rank first
  std::size_t kept_bytes_ = 0;
  double offered_bytes_ = 0;  // weighted
  std::mt19937 random_{1};
};

}  // namespace dkv::lmdb
