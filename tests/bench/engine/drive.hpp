// Many connections driven by one thread, as redis-benchmark does: each takes calls, sends what its socket
// takes and reads what has come.
#pragma once

#include <chrono>
#include <cstddef>
#include <poll.h>
#include <string>
#include <vector>

#include "tests/bench/engine/outcome.hpp"

namespace dkv::bench {

/// A connected socket. `endpoint`: "HOST:PORT".
Result<int> connect_to(const std::string& endpoint);

/// So many, each made of its socket and the arguments.
template <class Connection, class... Arguments>
Result<std::vector<Connection>> connect(const std::string& endpoint, std::size_t count,
                                        const Arguments&... arguments) {
  std::vector<Connection> connections;
  for (std::size_t i = 0; i < count; ++i) {
    const auto socket = connect_to(endpoint);
    if (!socket) return socket.error();
    connections.emplace_back(*socket, arguments...);
  }
  return connections;
}

struct Call {
  std::string message;  // empty: there are no more
  std::size_t operations = 1;
};

/// Keeps so many calls of `next()` under way on each until it gives an empty one, and waits for the rest.
template <class Connection, class Next>
Result<Outcome> drive(std::vector<Connection>& connections, std::size_t under_way, Next next) {
  constexpr int kSilenceMs = 60'000;
  Outcome outcome;
  const Meter meter;
  std::vector<pollfd> polled(connections.size());
  for (bool more = true;;) {
    std::size_t busy = 0;
    for (std::size_t i = 0; i < connections.size(); ++i) {
      Connection& connection = connections[i];
      while (more && connection.under_way() < under_way && connection.has_room()) {
        const Call call = next();
        more = !call.message.empty();
        if (more) connection.call(call.message, call.operations);
      }
      if (auto good = connection.flush(); !good) return good.error();
      busy += connection.under_way();
      const auto events = static_cast<short>(connection.has_unsent() ? POLLIN | POLLOUT : POLLIN);
      polled[i] = {connection.socket(), events, 0};
    }
    if (busy == 0) break;
    if (::poll(polled.data(), polled.size(), kSilenceMs) == 0)
      return Error{Errc::unavailable, "no reply from the server for a minute"};
    for (std::size_t i = 0; i < connections.size(); ++i) {
      if ((polled[i].revents & ~POLLOUT) == 0) continue;
      if (auto good = connections[i].receive(outcome); !good) return good.error();
    }
  }
  meter.finish(outcome);
  return outcome;
}

}  // namespace dkv::bench
