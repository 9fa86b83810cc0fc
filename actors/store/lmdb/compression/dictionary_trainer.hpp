// Gives a store a dictionary once compression is on: the blank one, until training succeeds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "actors/store/lmdb/compression/value_sample.hpp"

namespace dkv::lmdb {

/// The writer's thread only.
class DictionaryTrainer {
 public:
  /// `env` must outlive it.
  explicit DictionaryTrainer(Environment& env) : env_(env) {}

  /// Call it inside Environment::attempt(), before a write of about `bytes`. `add_values` offers that
  /// write's records to the sample. Errors: those of a commit.
  Result<void> before_write(std::size_t bytes, const std::function<void(ValueSample&)>& add_values);

 private:
  Environment& env_;
  std::uint64_t written_bytes_ = 0;
  std::uint64_t next_attempt_bytes_ = 0;
};

/// Commits the dictionary of an environment that has none, or the blank one. Inside Environment::attempt().
/// Errors: those of a commit.
Result<void> commit_dictionary(Environment& env, const Dictionary& dictionary);

}  // namespace dkv::lmdb
