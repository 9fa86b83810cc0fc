#include "gateway/client/http_requester.hpp"

#include "topology/access/tls.hpp"

namespace dkv::client {

Result<SSL_CTX*> HttpRequester::tls_context() {
  if (credentials_.get() == nullptr) return Error{Errc::unauthenticated, credentials_.problem()};
  if (context_ && context_generation_ == credentials_.generation()) return context_.get();
  auto context = tls::client_context(credentials_.get()->ca_pem);
  if (!context)
    return Error{Errc::unauthenticated,
                 "credentials: " + credentials_.path() + ": " + context.error().message};
  context_ = std::move(*context);
  context_generation_ = credentials_.generation();
  return context_.get();
}

Result<std::unique_ptr<HttpConnection>> HttpRequester::send(const std::string& endpoint, std::string head,
                                                            HttpConnection::Time until) {
  const Error silent{Errc::unavailable, endpoint + " does not answer"};
  const auto address = parse_endpoint(endpoint);
  if (!address) return silent;
  const auto context = credentials_.is_configured() ? tls_context() : Result<SSL_CTX*>(nullptr);
  if (!context) return context.error();
  auto connection = HttpConnection::open(*address, until);
  if (connection && *context != nullptr) {
    switch (connection->start_tls(*context, address->host, until)) {
      case HttpConnection::Handshake::done:
        if (const std::string& token = credentials_.get()->token; !token.empty())
          head += "Authorization: Bearer " + token + "\r\n";
        break;
      case HttpConnection::Handshake::bad_certificate:
        return Error{Errc::unauthenticated, "cannot verify the certificate of " + endpoint + " with " +
                                                credentials_.path() + ": " +
                                                connection->certificate_problem()};
      case HttpConnection::Handshake::not_tls:
        if (!credentials_.allows_open())
          return Error{Errc::unauthenticated, credentials_.why_open_port_fails(endpoint)};
        connection = HttpConnection::open(*address, until);
        break;
      case HttpConnection::Handshake::failed:
        return Error{Errc::unavailable, "the TLS handshake with " + endpoint + " failed"};
    }
  }
  if (!connection || !connection->send(head + "Host: " + endpoint + "\r\n\r\n", until)) return silent;
  return connection;
}

Error HttpRequester::login_error(const std::string& endpoint) const {
  if (credentials_.get() != nullptr && credentials_.get()->token.empty()) {
    return {Errc::unauthenticated, "a watch needs a credentials file with a token, but " +
                                       credentials_.path() + " is a node's folder"};
  }
  return {Errc::unauthenticated, credentials_.why_login_fails(endpoint)};
}

}  // namespace dkv::client
