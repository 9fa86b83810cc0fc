// The work of scripts/bench coordination. It is written once, for clients of either store.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tests/bench/engine/outcome.hpp"

namespace dkv::bench {

struct Coordination {
  enum class Work : std::uint8_t {
    locks,    ///< clients take and release one lock; an operation is a hand-over
    wakeups,  ///< the latency is from the start of a write until its waiting reader has it
    waiters,  ///< waits for keys that nobody writes
    leases,   ///< keeps leases with ten keys each; the operations are the keys that are left at the end
  };

  std::vector<std::string> endpoints;
  Work work = Work::locks;
  std::size_t clients = 32;
  std::size_t count = 10'000;  // of waiters or leases
  int ttl_seconds = 15;
  double seconds = 10;
};

/// One client, for one thread at a time.
class Participant {
 public:
  virtual ~Participant() = default;

  virtual Result<void> lock(const std::string& key) = 0;
  virtual Result<void> unlock() = 0;
  virtual Result<void> put(const std::string& key) = 0;
  /// From now on next_change() reports the writes to these keys, which must be missing.
  virtual Result<void> observe(const std::vector<std::string>& keys) = 0;
  virtual Result<void> next_change() = 0;
  /// Puts the keys with a new lease, which is renewed in the background from then on.
  virtual Result<void> put_with_lease(const std::vector<std::string>& keys) = 0;
  virtual Result<std::uint64_t> count(const std::string& prefix) = 0;
};

using Join = Result<std::unique_ptr<Participant>> (*)(const Coordination&);
Result<std::unique_ptr<Participant>> join_cluster(const Coordination& plan);
Result<std::unique_ptr<Participant>> join_etcd(const Coordination& plan);

/// `waiters` and `leases` print the line "ready" once they are set up, and run until standard input ends.
/// Errors: the first failed request; corrupt if two clients held the lock at once.
Result<Outcome> run_coordination(const Coordination& plan, Join join);

}  // namespace dkv::bench
