#include "gateway/common/diagnosis/measures/port_probe.hpp"

#include <algorithm>
#include <chrono>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>
#include <vector>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "topology/resolver.hpp"

namespace dkv {

namespace {

/// For each of the lookup, the connection and its end.
constexpr std::chrono::milliseconds kPortProbeTime{500};

bool holds_connection_at(const addrinfo& address) {
  const int probe = ::socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return false;
  const timeval limit{0, std::chrono::microseconds(kPortProbeTime).count()};
  ::setsockopt(probe, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
  pollfd closed{probe, POLLRDHUP, 0};
  const bool is_held = ::connect(probe, address.ai_addr, address.ai_addrlen) == 0 &&
                       ::poll(&closed, 1, static_cast<int>(kPortProbeTime.count())) == 0;
  ::close(probe);
  return is_held;
}

bool holds_connections(const std::string& endpoint) {
  const auto parsed = parse_endpoint(endpoint);
  if (!parsed) return false;
  const Resolution resolved = resolve_host(parsed->host, std::chrono::steady_clock::now() + kPortProbeTime);
  return std::ranges::any_of(resolved.addresses, [&](const std::string& numeric) {
    addrinfo hints{};
    hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* address = nullptr;
    if (::getaddrinfo(numeric.c_str(), std::to_string(parsed->port).c_str(), &hints, &address) != 0)
      return false;
    const bool is_held = holds_connection_at(*address);
    ::freeaddrinfo(address);
    return is_held;
  });
}

}  // namespace

void probe_silent_nodes(ClusterView& view) {
  std::vector<std::jthread> probes;
  for (Answer& answer : view.answers) {
    if (!is_down(answer) || answer.status.error().code == Errc::in_use) continue;
    probes.emplace_back([&answer] { answer.holds_connections = holds_connections(answer.node->rpc); });
  }
}

}  // namespace dkv
