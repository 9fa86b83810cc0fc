// B8: makes sure that all of a chain comes from one history of its shard. Each query names the shard's state
// at the previous answer, and a primary answers only if it has seen that state.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "messages/result.hpp"

namespace dkv::backup {

class HistoryGuard {
 public:
  /// `state` is that of the stored chain, or 0 if there is none.
  explicit HistoryGuard(std::uint64_t state) : state_(state) {}

  /// For Query::state.
  std::optional<std::uint64_t> state() const {
    return is_primary_old_ ? std::nullopt : std::optional(state_);
  }

  /// Takes the answer to a query with state(), and leaves the plain answer or an error. `registered` is the
  /// shard's state in the caller's topology. Returns false if the stored chain may be of another history. The
  /// guard then belongs to the next chain.
  bool take(Result<std::string>& answer, std::uint64_t registered);

  /// The topology has changed, so the primary may be another process.
  void forget_primary() { is_primary_old_ = false; }

 private:
  std::uint64_t state_;
  bool is_primary_old_ = false;  // its release keeps no history, so only an unchanged state proves anything
};

}  // namespace dkv::backup
