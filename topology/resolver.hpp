// Resolves host names without blocking, so that libzmq gets only numeric addresses. Its own lookups run on
// its I/O thread, where a slow DNS server would stall every socket.
//
// Each lookup is one getaddrinfo() on a detached thread, at most one per name. So a slow name delays neither
// other names nor the end of the process. The whole process shares the answers, under one mutex.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "topology/endpoint.hpp"

namespace dkv {

struct Resolution {
  /// Numeric. The one that last worked is first; then loopback comes last, and IPv4 before IPv6. While
  /// lookups fail, these are the last known addresses.
  std::vector<std::string> addresses{};
  /// "cannot resolve NAME: ...", if the last lookup failed or the first one is slow.
  std::string problem{};

  bool is_pending() const { return addresses.empty() && problem.empty(); }
};

/// The addresses of a name, or an address itself. Waits for a new lookup until `until`. Any thread.
Resolution resolve_host(const std::string& host, std::chrono::steady_clock::time_point until);

/// Chooses the address for each attempt to connect to one endpoint. Never blocks. One thread only.
class Destination {
 public:
  Destination() = default;
  /// Anything but "name:port" is passed on unchanged.
  explicit Destination(const std::string& endpoint);

  /// Empty unless the endpoint has a host name.
  const std::string& name() const { return name_; }
  /// The numeric endpoint to try, or empty if none is known. Also looks the name up again.
  const std::string& choose();
  /// As of the last choose(). See Resolution::problem.
  const std::string& problem() const { return problem_; }
  /// Whether the last choose() found the name's first lookup still running.
  bool is_pending() const { return !name_.empty() && chosen_.empty() && problem_.empty(); }

  void note_success();
  /// Nobody answered. Returns true if the name has another address that this round has not tried.
  bool note_failure();
  /// Whether the name now leads elsewhere than the last choice. Its connection must then be replaced, since
  /// another node may have that address. Looks the name up again every few seconds.
  bool has_moved() const;

 private:
  std::string name_;
  std::uint16_t port_ = 0;
  std::string address_;  // of chosen_
  std::string chosen_;
  std::string problem_;
  std::size_t addresses_ = 0;
  std::size_t failures_ = 0;  // in this round
};

}  // namespace dkv
