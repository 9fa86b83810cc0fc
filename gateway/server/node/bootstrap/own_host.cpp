#include "gateway/server/node/bootstrap/own_host.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <climits>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

#include "gateway/server/node/bootstrap/addresses.hpp"
#include "gateway/server/node/bootstrap/own_addresses.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

namespace {

constexpr std::chrono::milliseconds kOwnHostPause{500};

using ListedHosts = std::vector<GenerateHost>;

/// With its leading dot. Empty for a single label.
std::string domain_of(const std::string& host) { return host.substr(std::min(host.find('.'), host.size())); }

/// The host that a machine of this name would have if it were listed. May be empty.
std::string unlisted_host(const std::string& name, const ListedHosts& hosts) {
  const std::string& first = hosts.front().host;
  if (parse_address(first)) return address_towards(first);
  const bool share_domain = std::ranges::all_of(
      hosts, [&](const GenerateHost& one) { return domain_of(one.host) == domain_of(first); });
  return share_domain ? name.substr(0, name.find('.')) + domain_of(first) : name;
}

Result<std::string> find_own_host(const std::string& name, const ListedHosts& hosts,
                                  const std::function<void(const std::string&)>& warn) {
  for (const GenerateHost& one : hosts) {
    if (one.host == name || node_name_for(one.host, hosts) == node_name_for(name, hosts)) return one.host;
  }
  for (bool is_reported = false;; std::this_thread::sleep_for(kOwnHostPause)) {
    // First, so that a listed alias that appears together with this name is not missed.
    const std::string guess = unlisted_host(name, hosts);
    const bool is_guess_here = !guess.empty() && leads_here(guess);
    std::vector<std::string> here;
    for (const GenerateHost& one : hosts) {
      if (leads_here(one.host)) here.push_back(one.host);
    }
    if (here.size() > 1) {
      return Error{Errc::bad_request, "both " + here[0] + " and " + here[1] +
                                          " of --initial-hosts lead to this machine; choose one with --host"};
    }
    if (!here.empty()) return here.front();
    if (is_guess_here) return guess;
    if (!std::exchange(is_reported, true)) {
      warn("waiting until one of --initial-hosts" + (guess.empty() ? "" : ", or " + guess + ",") +
           " leads to this machine. If this node has another host, specify --host");
    }
  }
}

}  // namespace

std::string machine_name() {
  std::array<char, HOST_NAME_MAX + 1> name{};
  gethostname(name.data(), name.size() - 1);
  return name.data();
}

Result<void> choose_own_host(DaemonOptions& options, const std::function<void(const std::string&)>& warn) {
  DKV_ASSERT(options.initial.has_value());
  const ListedHosts& hosts = options.initial->hosts;
  if (options.host.empty()) {
    const std::string name = options.node.empty() ? machine_name() : options.node;
    const auto canonical = parse_host(name);
    const auto found = find_own_host(canonical ? *canonical : name, hosts, warn);
    if (!found) return found.error();
    options.host = *found;
  }
  if (const auto valid = node_addresses(options.host, options.clients); !valid) return valid.error();
  options.host = *parse_host(options.host);
  if (options.node.empty()) options.node = node_name_for(options.host, hosts);
  for (const GenerateHost& one : hosts) {
    const std::string name = node_name_for(one.host, hosts);
    if ((one.host == options.host) == (name == options.node)) continue;
    return Error{Errc::bad_request, "--initial-hosts puts node " + name + " at " + one.host +
                                        ", but this is node " + options.node + " at " + options.host +
                                        ". Correct --host or --node"};
  }
  return {};
}

}  // namespace dkv
