// HTTPS for the load test: TLS over a blocking socket.
#pragma once

#include <memory>
#include <openssl/types.h>
#include <string>
#include <string_view>
#include <sys/types.h>

#include "messages/result.hpp"

namespace dkv::bench {

/// What all connections to a secure cluster share.
struct HttpsLogin {
  std::shared_ptr<SSL_CTX> context;
  std::string token;
};

/// Reads a credentials file. Makes the process ignore SIGPIPE, which OpenSSL's writes raise. Errors:
/// bad_request.
Result<std::shared_ptr<const HttpsLogin>> read_https_login(const std::string& path);

class TlsSession {
 public:
  /// Verifies the server's certificate for the IP address `host`. Does not own the socket. Errors:
  /// unavailable.
  static Result<TlsSession> start(const HttpsLogin& login, int socket, const std::string& host);

  /// Both return the number of bytes, or 0 after a failure.
  ssize_t send(std::string_view bytes);
  ssize_t receive(char* into, std::size_t size);

 private:
  std::shared_ptr<SSL> session_;
};

}  // namespace dkv::bench
