// One request at a time: a GET with the shipped client, and the bare libzmq round trip that it is compared
// with. Endpoints are "host:port".
#pragma once

#include <string>

#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/pairs.hpp"

namespace dkv::bench {

/// Calls Client::get() on random keys. Errors: the first get that failed or returned a wrong length.
Result<Outcome> run_gets(const std::string& endpoint, const KeySpace& space, double seconds);

/// Sends a key from a DEALER socket to serve_echo() and waits for the value. Errors: unavailable.
Result<Outcome> run_echo(const std::string& endpoint, const KeySpace& space, double seconds);

/// Answers every message on a ROUTER socket with a constant value. Prints "listening" once it is bound.
/// Returns only if libzmq fails.
Error serve_echo(const std::string& endpoint, std::size_t value_bytes);

}  // namespace dkv::bench
