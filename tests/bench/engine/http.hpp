// The load on a cluster's HTTP API, as light as valkey-benchmark: one thread copies keys and values into
// prebuilt requests, and checks the answers without parsing their JSON.
//
// Each caller has a connection to every node, and one key or batch in flight. Like a routing client, it sends
// a key to its shard's primary, and splits a batch among the primaries. It does not follow a failover.
#pragma once

#include <string>

#include "tests/bench/engine/feed.hpp"
#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/pairs.hpp"

namespace dkv::bench {

struct HttpLoad {
  std::string endpoint;     // rpc, "host:port", to fetch the topology from
  std::string credentials;  // a user's file, for HTTPS; empty: an open cluster
  KeySpace space;
  Mix mix = Mix::puts;        // puts or gets; without a batch, also a mix of them
  bool exactly_once = false;  // a single put has a random Idempotency-Key, like those of our HTTP clients
  bool forward = false;       // send each key to another node, which forwards it
  std::size_t callers = 32;
  std::size_t batch = 1;  // keys per call; more than one make it a POST /v1/batch
  double seconds = 60;
  std::size_t rate = 0;  // unless 0: calls per second, until standard input ends
};

/// Errors: the first request that failed, or a get without a value. A request that the node refuses for now
/// (429, 503) is sent again, and counts once.
Result<Outcome> run_http_load(const HttpLoad& load);

}  // namespace dkv::bench
