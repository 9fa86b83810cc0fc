// The load on a cluster, through the shipped client. Each caller has one batch in flight.
//
// Callers share one client or have one each. A single thread drives them all, as it does for other stores.
#pragma once

#include <string>

#include "messages/operation.hpp"
#include "tests/bench/engine/feed.hpp"
#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/pairs.hpp"

namespace dkv::bench {

struct Load {
  std::string endpoint;  // rpc, "host:port"
  KeySpace space;
  Mix mix = Mix::puts;
  AckMode ack = AckMode::committed;
  bool exactly_once = false;
  bool separate = false;  // a client per caller
  std::size_t callers = 32;
  std::size_t batch = 1;  // operations in a frame
  double seconds = 60;
  std::uint64_t operations = UINT64_MAX;  // ends earlier, after about so many
  /// Goes on until standard input ends instead, and keeps its course. Not with `separate`.
  bool until_input_ends = false;
  std::uint64_t checkpoints = 0;  // goes on until it has seen so many, but not longer than kMostTimes
};

/// A run that waits for checkpoints ends after so many times its seconds.
inline constexpr double kMostTimes = 4;

/// Errors: the first operation that was not answered with ok, or a get with a value of another length.
Result<Outcome> run_load(const Load& load);

/// Writes every key once, in ascending or random order. Then waits until the node has finished no checkpoint
/// for a second, or for as long as the writes took if that is shorter.
Result<Outcome> fill(const std::string& endpoint, const KeySpace& space, bool shuffled);

}  // namespace dkv::bench
