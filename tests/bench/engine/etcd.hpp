// The load on an etcd, for scripts/race and scripts/bench: unary gRPC calls, as etcd's own clients make them.
// Debian has no load generator for it.
#pragma once

#include <string>

#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/pairs.hpp"
#include "tests/bench/engine/transfers.hpp"

namespace dkv::bench {

struct EtcdLoad {
  std::string endpoint;  // of its clients, "host:port"
  KeySpace space;
  bool gets = false;
  std::size_t connections = 32;
  std::size_t in_flight = 1;  // calls per connection
  std::size_t batch = 1;      // keys per call; more than one make it a Txn
  double seconds = 60;
};

/// Errors: the first call that etcd refused, or a get without a value.
Result<Outcome> run_etcd(const EtcdLoad& load);

/// Puts every key once, in order, many in a transaction.
Result<Outcome> fill_etcd(const std::string& endpoint, const KeySpace& space);

/// etcd has no increment, so a transfer is a serializable read of both accounts, and then a Txn that compares
/// their revisions. A Txn that fails returns both again, so each retry is one call.
Result<Outcome> run_etcd_transfers(const Transfers& transfers);

}  // namespace dkv::bench
