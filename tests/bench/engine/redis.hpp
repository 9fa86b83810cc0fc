// The load on Redis or Valkey. Unlike redis-benchmark it runs for a given time, and has MGET, Zipfian keys
// and incompressible values.
#pragma once

#include <string>
#include <vector>

#include "tests/bench/engine/feed.hpp"
#include "tests/bench/engine/outcome.hpp"

namespace dkv::bench {

struct RedisLoad {
  std::string endpoint;  // "host:port"
  KeySpace space;
  Mix mix = Mix::puts;
  bool multi = false;  // a batch is one MSET or MGET instead of a pipeline; only with puts or gets
  std::size_t connections = 32;
  std::size_t in_flight = 1;  // batches per connection
  std::size_t batch = 1;      // keys per batch
  double seconds = 60;
  std::size_t rate = 0;  // unless 0: batches per second, until standard input ends
  // Unless 0, a batch that writes ends with a wait for so many replicas. At most one of them may be set.
  std::size_t wait = 0;     // WAIT
  std::size_t waitaof = 0;  // WAITAOF, which also waits for the primary's sync
  // With these endpoints, each primary gets an equal share of the connections and of the number of keys.
  std::vector<std::string> other_primaries{};
};

/// Errors: the first command that failed, or a get without a value of the right length.
Result<Outcome> run_redis(const RedisLoad& load);

/// Writes every key once, in order.
Result<Outcome> fill_redis(const std::string& endpoint, const KeySpace& space);

}  // namespace dkv::bench
