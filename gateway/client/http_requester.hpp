// Sends the requests of a watch. With credentials it uses HTTPS, and the token travels only to a server whose
// certificate it has verified.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "gateway/client/credentials_source.hpp"
#include "gateway/client/http_connection.hpp"

namespace dkv::client {

class HttpRequester {
 public:
  explicit HttpRequester(CredentialsSource credentials) : credentials_(std::move(credentials)) {}

  /// Opens a connection and sends `head`, which is a request line and any headers, each with its CRLF.
  /// Errors: unavailable; unauthenticated, which names the cause.
  Result<std::unique_ptr<HttpConnection>> send(const std::string& endpoint, std::string head,
                                               HttpConnection::Time until);
  /// The error for status 401, in answer to the last request.
  Error login_error(const std::string& endpoint) const;
  void reload_credentials() { credentials_.reload(); }

 private:
  Result<SSL_CTX*> tls_context();

  CredentialsSource credentials_;
  std::shared_ptr<SSL_CTX> context_;
  std::uint64_t context_generation_ = 0;
};

}  // namespace dkv::client
