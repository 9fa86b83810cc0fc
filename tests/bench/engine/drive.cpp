#include "tests/bench/engine/drive.hpp"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

namespace dkv::bench {

Result<int> connect_to(const std::string& endpoint) {
  const std::size_t colon = endpoint.rfind(':');
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (colon == std::string::npos ||
      ::getaddrinfo(endpoint.substr(0, colon).c_str(), endpoint.c_str() + colon + 1, &wanted, &found) != 0)
    return Error{Errc::bad_request, "not HOST:PORT: " + endpoint};
  const int socket = ::socket(found->ai_family, found->ai_socktype | SOCK_CLOEXEC, 0);
  const bool connected = socket >= 0 && ::connect(socket, found->ai_addr, found->ai_addrlen) == 0;
  ::freeaddrinfo(found);
  if (!connected) {
    if (socket >= 0) ::close(socket);
    return Error{Errc::unavailable, "cannot connect to " + endpoint};
  }
  const int yes = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
  return socket;
}

}  // namespace dkv::bench
