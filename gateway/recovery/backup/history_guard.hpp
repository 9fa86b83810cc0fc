// B8: makes sure that all of a chain comes from one history of its shard. Each query names the shard's state
// at the previous answer, and a primary answers only if it has seen that state.
#pragma once

#include <cstdint>
#include <string>

#include "messages/result.hpp"

namespace dkv::backup {

class HistoryGuard {
 public:
  /// `state` is that of the stored chain, or 0 if there is none.
  explicit HistoryGuard(std::uint64_t state) : state_(state) {}

  /// For Query::state.
  std::uint64_t state() const { return state_; }

  /// Takes the answer to a query with state(), and leaves the plain answer or an error. Returns false if the
  /// stored chain may be of another history. The guard then belongs to the next chain.
  bool take(Result<std::string>& answer);

 private:
  std::uint64_t state_;
};

}  // namespace dkv::backup
