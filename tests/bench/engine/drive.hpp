// Many connections driven by one thread, as redis-benchmark does: each takes calls, sends what its socket
// takes and reads what has come.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/poller.hpp"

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

/// Keeps so many calls of `next()` under way on each until it gives an empty one, and waits for the rest
/// if `awaits_rest`.
template <class Connection, class Next>
Result<Outcome> drive(std::vector<Connection>& connections, std::size_t under_way, Next next,
                      bool awaits_rest = true) {
  Outcome outcome;
  const Meter meter;
  Poller poller;
  std::vector<bool> awaits_room(connections.size());
  bool more = true;
  const auto send = [&](std::size_t i) -> Result<void> {
    Connection& connection = connections[i];
    while (more && connection.under_way() < under_way && connection.has_room()) {
      const Call call = next();
      more = !call.message.empty();
      if (more) connection.call(call.message, call.operations);
    }
    if (auto good = connection.flush(); !good) return good;
    if (awaits_room[i] == connection.has_unsent()) return {};
    awaits_room[i] = connection.has_unsent();
    return poller.watch(connection.socket(), i, awaits_room[i]);
  };
  for (std::size_t i = 0; i < connections.size(); ++i) {
    if (auto good = poller.watch(connections[i].socket(), i); !good) return good.error();
    if (auto good = send(i); !good) return good.error();
  }
  while ((more || awaits_rest) &&
         std::ranges::any_of(connections, [](const Connection& one) { return one.under_way() > 0; })) {
    const auto events = poller.wait();
    if (!events) return events.error();
    for (const epoll_event& event : *events) {
      const std::size_t i = event.data.u64;
      if (event.events != EPOLLOUT) {
        if (auto good = connections[i].receive(outcome); !good) return good.error();
      }
      if (auto good = send(i); !good) return good.error();
    }
  }
  meter.finish(outcome);
  return outcome;
}

}  // namespace dkv::bench
