#include "tests/bench/tls.hpp"

#include <csignal>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include "topology/access/credentials.hpp"

namespace dkv::bench {

Result<std::shared_ptr<const HttpsLogin>> read_https_login(const std::string& path) {
  const auto credentials = read_client_credentials(path);
  if (!credentials) return credentials.error();
  if (credentials->token.empty())
    return Error{Errc::bad_request, "HTTP needs a credentials file with a token, not a node's folder"};
  std::signal(SIGPIPE, SIG_IGN);
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  DKV_ASSERT(context != nullptr);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_read_ahead(context.get(), 1);
  if (credentials->ca_pem.empty()) SSL_CTX_set_default_verify_paths(context.get());
  const std::unique_ptr<BIO, decltype(&BIO_free)> pem(BIO_new_mem_buf(credentials->ca_pem.c_str(), -1),
                                                      BIO_free);
  while (X509* ca = PEM_read_bio_X509(pem.get(), nullptr, nullptr, nullptr)) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), ca);
    X509_free(ca);
  }
  return std::make_shared<const HttpsLogin>(HttpsLogin{context, credentials->token});
}

Result<TlsSession> TlsSession::start(const HttpsLogin& login, int socket, const std::string& host) {
  TlsSession started;
  started.session_.reset(SSL_new(login.context.get()), SSL_free);
  SSL* session = started.session_.get();
  DKV_ASSERT(session != nullptr);
  if (SSL_set_fd(session, socket) == 1 &&
      X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host.c_str()) == 1 && SSL_connect(session) == 1)
    return started;
  const long verdict = SSL_get_verify_result(session);
  return Error{Errc::unavailable,
               verdict == X509_V_OK ? "the TLS handshake failed" : X509_verify_cert_error_string(verdict)};
}

ssize_t TlsSession::send(std::string_view bytes) {
  std::size_t sent = 0;
  return SSL_write_ex(session_.get(), bytes.data(), bytes.size(), &sent) == 1 ? static_cast<ssize_t>(sent)
                                                                              : 0;
}

ssize_t TlsSession::receive(char* into, std::size_t size) {
  std::size_t received = 0;
  return SSL_read_ex(session_.get(), into, size, &received) == 1 ? static_cast<ssize_t>(received) : 0;
}

}  // namespace dkv::bench
