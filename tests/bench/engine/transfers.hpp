// The work of scripts/bench transactions: transfers of 1 between two random accounts, whose balances are
// decimal text. This file runs it on distri-kv, and etcd.hpp on etcd.
#pragma once

#include <string>
#include <utility>

#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/pairs.hpp"

namespace dkv::bench {

/// High enough that no account runs empty.
inline constexpr std::int64_t kOpeningBalance = 1'000'000;

struct Transfers {
  enum class Step : std::uint8_t { fill, run, verify };
  /// How the two accounts are chosen. `one_slot` has accounts of its own, with hash tags.
  enum class Pairs : std::uint8_t { any, across_shards, one_slot };

  std::string endpoint;
  Step step = Step::run;
  Pairs pairs = Pairs::any;
  std::uint64_t accounts = 100'000;  // at least 2
  std::size_t clients = 32;
  std::size_t in_flight = 1;  // per client
  bool transact = false;      // read, then commit, in place of one batch of two increments
  double seconds = 10;

  std::string key(std::uint64_t account) const;
  /// Two different accounts. Does not know about shards.
  std::pair<std::uint64_t, std::uint64_t> random_pair(Random& random) const;
  /// Errors: corrupt, unless `sum` is what the accounts were filled with.
  Result<void> check_sum(std::int64_t sum) const;
};

/// Each client has a thread, so that none sets the pace of another. Errors: the first failed request.
Result<Outcome> run_transfers(const Transfers& transfers);

}  // namespace dkv::bench
