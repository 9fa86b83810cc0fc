#include "actors/runtime/tcp.hpp"

#include <cerrno>
#include <memory>
#include <netdb.h>
#include <netinet/in.h>
#include <string>
#include <sys/socket.h>
#include <system_error>

namespace dkv {

namespace {

constexpr int kBacklog = 1024;

}  // namespace

Result<Descriptor> listen_on(const Endpoint& endpoint, std::string_view what) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string name = to_string(endpoint);
  if (::getaddrinfo(endpoint.host.c_str(), std::to_string(endpoint.port).c_str(), &hints, &found) != 0)
    return cannot_listen(name, what, EADDRNOTAVAIL);
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(found, &::freeaddrinfo);
  Descriptor listener(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const int on = 1;
  const int off = 0;
  // "::" includes IPv4, as it does for libzmq's ports, whatever the system's default is.
  if (endpoint.host == "::") ::setsockopt(listener.get(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  if (listener.get() < 0 || ::setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::bind(listener.get(), found->ai_addr, found->ai_addrlen) != 0 ||
      ::listen(listener.get(), kBacklog) != 0)
    return cannot_listen(name, what, errno);
  return listener;
}

Error cannot_listen(const std::string& endpoint, std::string_view what, int code) {
  const std::string where = "cannot listen on " + endpoint + " (" + std::string(what) + "): ";
  if (code == EADDRINUSE) {
    return {Errc::in_use,
            where + "the address is in use; stop the process that holds it, or choose another port"};
  }
  const bool is_elsewhere = code == EADDRNOTAVAIL;
  const bool is_bad = is_elsewhere || code == EACCES;
  return {is_bad ? Errc::bad_request : Errc::io_error,
          where + std::generic_category().message(code) +
              (is_elsewhere ? "; is this an address of this machine?" : "")};
}

}  // namespace dkv
