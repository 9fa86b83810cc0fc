#include "gateway/server/node/bootstrap/addresses.hpp"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "actors/runtime/tcp.hpp"
#include "gateway/server/node/bootstrap/own_addresses.hpp"
#include "topology/endpoint.hpp"
#include "topology/resolver.hpp"

namespace dkv {

namespace {

/// A container's or a new machine's name may appear some seconds after its processes have started.
constexpr std::chrono::seconds kOwnNameTimeout{30};
constexpr std::chrono::hours kPatientOwnNameTimeout{24};
constexpr std::chrono::seconds kOwnNameTimeoutWithFallback{3};
constexpr std::chrono::milliseconds kOwnNamePause{250};
constexpr std::chrono::milliseconds kOwnNameGlance{50};
/// What Debian and Ubuntu put into /etc/hosts for the machine's own name.
constexpr std::string_view kDebianOwnAddress = "127.0.1.1";

std::string peer_host_of(const NodeInfo& node) { return parse_endpoint(node.peer)->host; }

/// It may be a floating address, which this machine does not hold now.
bool can_listen_on(const std::string& address) { return listen_on({address, 0}, "").has_value(); }

bool is_reachable_here(const std::string& address) {
  return address != kDebianOwnAddress && is_own_address(address);
}

Result<std::string> own_address_of(const std::string& host, std::chrono::seconds timeout,
                                   const ListenOptions& options) {
  using std::chrono::steady_clock;
  if (parse_address(host) || is_any_address(host)) return host;
  const auto deadline = steady_clock::now() + timeout;
  for (bool is_reported = false;; std::this_thread::sleep_for(kOwnNamePause)) {
    const Resolution found = resolve_host(host, steady_clock::now() + kOwnNamePause);
    for (const auto suits : {is_reachable_here, can_listen_on}) {
      if (const auto own = std::ranges::find_if(found.addresses, suits); own != found.addresses.end())
        return *own;
    }
    if (found.is_pending()) continue;
    const std::string why = found.addresses.empty() ? found.problem
                                                    : host + " resolves to " + found.addresses.front() +
                                                          ", which is not an address of this machine";
    if (steady_clock::now() >= deadline)
      return Error{Errc::bad_request, why + ". Correct the name, or specify --listen ADDRESS"};
    if (!std::exchange(is_reported, true))
      options.warn(why + "; retrying for " + std::to_string(timeout.count()) + " s, to listen there");
  }
}

bool has_only_ipv6(const std::string& host) {
  const auto all = resolve_host(host, std::chrono::steady_clock::now() + kOwnNameGlance).addresses;
  return !all.empty() &&
         std::ranges::all_of(all, [](const std::string& one) { return one.find(':') != std::string::npos; });
}

bool has_other_machines(const Topology& topology, const std::string& host) {
  return std::any_of(topology.nodes.begin(), topology.nodes.end(), [&](const NodeInfo& node) {
    return peer_host_of(node) != host && !is_loopback_host(peer_host_of(node));
  });
}

Result<std::string> unless_confined(Result<std::string> address, const ListenOptions& options) {
  if (!address || !options.is_confined || is_loopback_host(*address)) return address;
  return Error{Errc::bad_request,
               "this node has no credentials, so anybody who reaches it on " + *address +
                   " could read and delete all data. Start it with --credentials DIR (see distrikv "
                   "credentials --help), or, on a network that you trust, with --insecure"};
}

}  // namespace

Result<std::string> parse_listen_host(std::string_view text) {
  if (text.size() > 2 && text.front() == '[' && text.back() == ']') text = text.substr(1, text.size() - 2);
  if (is_any_address(std::string(text))) return std::string(text);
  if (auto host = parse_host(text)) return host;
  return Error{
      Errc::bad_request,
      "must be an address or a host name, without a port; 0.0.0.0 means all IPv4 addresses, and :: all"};
}

std::string listen_host(const NodeInfo& self, const std::string& listen) {
  if (listen == "0.0.0.0" && has_only_ipv6(peer_host_of(self))) return "::";
  return listen.empty() ? peer_host_of(self) : listen;
}

Result<std::string> listen_address(const Topology& topology, const NodeInfo& self,
                                   const ListenOptions& options) {
  const std::string host = listen_host(self, options.host);
  if (host == "::" && options.host != host)
    options.warn(peer_host_of(self) +
                 " is reachable only over IPv6, so this node listens on ::, not 0.0.0.0");
  const auto fallback = parse_host(options.fallback_host);
  const bool may_fall_back = options.host.empty() && fallback && *fallback != host &&
                             topology.keepers.size() == 1 && topology.keepers.front().node == self.id;
  const auto timeout = options.is_patient ? kPatientOwnNameTimeout : kOwnNameTimeout;
  auto address = own_address_of(host, may_fall_back ? kOwnNameTimeoutWithFallback : timeout, options);
  if (may_fall_back && !(address && is_own_address(*address) && check_addresses(self, *address))) {
    options.warn(
        "cannot listen on the registered addresses; using --host instead. To register it, run: distrikv "
        "--node " +
        to_string(Endpoint{*fallback, parse_endpoint(self.rpc)->port}) + " node move " + self.name +
        " --host " + *fallback);
    return unless_confined(own_address_of(*fallback, kOwnNameTimeout, options), options);
  }
  // Listening on all addresses instead could expose an open node on a public network.
  if (address && *address == kDebianOwnAddress && *address != host && options.host.empty() &&
      has_other_machines(topology, host)) {
    return Error{Errc::bad_request,
                 host + " resolves to " + *address +
                     " here, which other machines cannot reach. Specify --listen with this "
                     "machine's address or 0.0.0.0, or correct /etc/hosts"};
  }
  return unless_confined(std::move(address), options);
}

bool leads_here(const std::string& host) {
  return std::ranges::any_of(resolve_host(host, std::chrono::steady_clock::now() + kOwnNamePause).addresses,
                             is_reachable_here);
}

bool has_name_moved_here(const std::string& host, const std::string& address) {
  if (host == address || parse_address(host)) return false;
  const auto all = resolve_host(host, std::chrono::steady_clock::now() + kOwnNameGlance).addresses;
  return std::find(all.begin(), all.end(), address) == all.end() &&
         std::any_of(all.begin(), all.end(), is_reachable_here);
}

Result<void> check_addresses(const NodeInfo& node, const std::string& address, bool names_option) {
  const std::pair<const char*, std::string> all[] = {{"http", node.http},
                                                     {"rpc", node.rpc},
                                                     {"events", node.events},
                                                     {"peer", node.peer},
                                                     {"watch", node.watch}};
  for (const auto& [what, advertised] : all) {
    const auto endpoint = parse_endpoint(advertised);
    if (!endpoint) return endpoint.error();
    const auto listener = listen_on({address, endpoint->port}, what);
    if (listener) continue;
    Error error = listener.error();
    if (names_option && error.code == Errc::in_use) error.message += std::string(" with --") + what + "-port";
    return error;
  }
  return {};
}

}  // namespace dkv
