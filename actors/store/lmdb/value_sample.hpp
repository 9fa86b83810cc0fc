// Up to about 1 MiB of a store's values. It trains a dictionary, and estimates what that would save.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "actors/store/lmdb/environment.hpp"
#include "actors/store/lmdb/live_bytes.hpp"

namespace dkv::lmdb {

/// The writer's thread only.
class ValueSample {
 public:
  struct Trained {
    DictionaryPtr dictionary;  // null: the values are too few, or do not compress
    // Estimates of the stored records' size, now and with this dictionary.
    double bytes_now = 0;
    double bytes_then = 0;
  };

  /// `env` must be open, and outlive it.
  explicit ValueSample(const Environment& env) : env_(env) {}

  /// Ignores a record that is never compressed, and all records once the sample is full.
  void add(std::string_view key, std::string_view value);
  /// Fills the sample from places all over the store. Damage only makes it smaller.
  void add_stored();
  Trained train() const;

 private:
  struct Origin {
    std::string key;
    double weight = 1;  // how many records it stands for
  };
  struct Passed {
    std::size_t records = 0;
    std::size_t plain_bytes = 0;
    std::size_t saved_bytes = 0;
  };

  void keep(std::string_view key, std::string value);
  std::size_t add_ranges(const std::vector<SampledKey>& starts, std::size_t bytes_each);
  Passed add_range(std::string_view from, std::string_view before, std::size_t until_bytes);

  const Environment& env_;
  std::vector<std::string> values_;
  std::vector<Origin> origins_;  // of values_
  std::size_t bytes_ = 0;
  double plain_bytes_ = 0;  // of the whole store
  double saved_bytes_ = 0;
};

}  // namespace dkv::lmdb
