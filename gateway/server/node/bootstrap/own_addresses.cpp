#include "gateway/server/node/bootstrap/own_addresses.hpp"

#include <arpa/inet.h>
#include <array>
#include <ifaddrs.h>
#include <memory>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "actors/runtime/descriptor.hpp"

namespace dkv {

namespace {

in_addr_t ipv4_of(const sockaddr* address) {
  return reinterpret_cast<const sockaddr_in*>(address)->sin_addr.s_addr;
}

/// A loopback interface holds its whole network, such as 127.0.0.0/8.
bool is_ipv4_of_interface(const std::string& address) {
  in_addr wanted{};
  ifaddrs* first = nullptr;
  if (::inet_pton(AF_INET, address.c_str(), &wanted) != 1 || ::getifaddrs(&first) != 0) return false;
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owned(first, ::freeifaddrs);
  for (const ifaddrs* one = first; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    const bool holds_network = (one->ifa_flags & IFF_LOOPBACK) != 0 && one->ifa_netmask != nullptr;
    const in_addr_t mask = holds_network ? ipv4_of(one->ifa_netmask) : ~in_addr_t{0};
    if (((ipv4_of(one->ifa_addr) ^ wanted.s_addr) & mask) == 0) return true;
  }
  return false;
}

}  // namespace

bool is_any_address(const std::string& address) { return address == "0.0.0.0" || address == "::"; }

/// The route decides for IPv6, because an interface also lists an address that has turned out to be another
/// machine's. It also finds the IPv4 ranges of `ip route add local`, but no secondary IPv4 address.
bool is_own_address(const std::string& address) {
  return is_any_address(address) || is_ipv4_of_interface(address) || address_towards(address) == address;
}

std::string address_towards(const std::string& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST;
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(address.c_str(), "1", &hints, &found) != 0) return {};
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
  const Descriptor route(::socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_storage storage{};
  auto* const own = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  std::array<char, NI_MAXHOST> text{};
  const bool is_known = ::connect(route.get(), found->ai_addr, found->ai_addrlen) == 0 &&
                        ::getsockname(route.get(), own, &size) == 0 &&
                        ::getnameinfo(own, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0;
  return is_known ? text.data() : "";
}

}  // namespace dkv
