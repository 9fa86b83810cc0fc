// The server's TLS settings and its current certificate.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "topology/access/access_control.hpp"

struct ssl_ctx_st;
struct ssl_st;

namespace dkv::http {

struct FreeTls {
  void operator()(ssl_st* session) const;
  void operator()(ssl_ctx_st* context) const;
};
using TlsSession = std::unique_ptr<ssl_st, FreeTls>;

/// Thread-safe.
class TlsContext {
 public:
  /// `access` must outlive it.
  explicit TlsContext(AccessControl& access) : access_(access) {}

  /// Loads the node's certificate if it has changed. After an error, the previous one stays in use.
  /// Errors: bad_request, once for each certificate.
  Result<void> reload();
  /// A server session with the newest usable certificate. Null if memory is exhausted.
  /// REQUIRES: reload() has succeeded once.
  TlsSession new_session();

 private:
  AccessControl& access_;
  std::mutex mutex_;
  std::shared_ptr<const NodeCredentials> loaded_;
  std::unique_ptr<ssl_ctx_st, FreeTls> context_;
};

/// The reason for this thread's last OpenSSL failure, or "". Clears the thread's errors.
std::string take_tls_error();

}  // namespace dkv::http
