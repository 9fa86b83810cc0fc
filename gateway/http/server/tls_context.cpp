#include "gateway/http/server/tls_context.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "topology/access/pem.hpp"

namespace dkv::http {

namespace {

/// For TLS 1.2: forward secrecy and authenticated encryption. All suites of TLS 1.3 have both.
constexpr const char* kCiphers = "ECDHE+AESGCM:ECDHE+CHACHA20";
/// The cheapest first.
constexpr const char* kTls13Suites =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

bool use_certificates(SSL_CTX* context, const std::string& text) {
  const auto chain = pem::certificates(text);
  bool is_used = !chain.empty() && SSL_CTX_use_certificate(context, chain.front().get()) == 1;
  for (std::size_t i = 1; is_used && i < chain.size(); ++i)
    is_used = SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
  return is_used;
}

bool use_private_key(SSL_CTX* context, const std::string& text) {
  const auto key = pem::private_key(text);
  return key && SSL_CTX_use_PrivateKey(context, key->get()) == 1 && SSL_CTX_check_private_key(context) == 1;
}

bool configure_tls(SSL_CTX* context) {
  // Sessions are not resumed: a ticket key would live as long as the certificate, and weaken forward secrecy.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET);
  // A client that lists ChaCha20 first has no AES hardware.
  SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  // Output buffers grow while a write waits, and idle connections should hold few record buffers.
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_read_ahead(context, 1);  // one system call for a record's header and body
  return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
         SSL_CTX_set_cipher_list(context, kCiphers) == 1 &&
         SSL_CTX_set_ciphersuites(context, kTls13Suites) == 1;
}

}  // namespace

void FreeTls::operator()(SSL* session) const { SSL_free(session); }

void FreeTls::operator()(SSL_CTX* context) const { SSL_CTX_free(context); }

Result<void> TlsContext::reload() {
  const std::lock_guard lock(mutex_);
  const auto previous = std::exchange(loaded_, access_.credentials());
  if (previous == loaded_) return {};
  std::unique_ptr<SSL_CTX, FreeTls> context(SSL_CTX_new(TLS_server_method()));
  if (!context || !configure_tls(context.get()) ||
      !use_certificates(context.get(), loaded_->certificate_pem) ||
      !use_private_key(context.get(), loaded_->private_key_pem)) {
    return Error{Errc::bad_request, std::string("cannot use ") + kCertificateFile + " and " +
                                        kPrivateKeyFile + " for TLS: " + take_tls_error()};
  }
  context_ = std::move(context);  // established sessions keep the old one alive
  return {};
}

TlsSession TlsContext::new_session() {
  if (const auto loaded = reload(); !loaded)
    access_.log_refusal("http", "the new certificate", loaded.error().message);
  const std::lock_guard lock(mutex_);
  return TlsSession(SSL_new(context_.get()));
}

std::string take_tls_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "";
}

}  // namespace dkv::http
