// The server's current certificate. topology/access/tls.hpp has the TLS settings.
#pragma once

#include <memory>
#include <mutex>

#include "topology/access/access_control.hpp"
#include "topology/access/tls.hpp"

namespace dkv::http {

struct FreeTls {
  void operator()(ssl_st* session) const;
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
  tls::Context context_;
};

}  // namespace dkv::http
