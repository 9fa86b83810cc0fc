#include "topology/access/tls.hpp"

#include <algorithm>
#include <ctime>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <vector>

#include "topology/access/pem.hpp"

namespace dkv::tls {

namespace {

/// A handshake needs two, and more if a long chain fills the buffer between its ends.
constexpr int kMaxHandshakeRounds = 100;
constexpr int kMaxCaRenewals = 8;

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

/// False if `ca` holds no certificate.
bool add_trusted(X509_STORE* store, const std::string& ca) {
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  if (ca.empty()) return X509_STORE_set_default_paths(store) == 1;
  bool has_any = false;
  for (const pem::Certificate& certificate : pem::certificates(ca))
    has_any = X509_STORE_add_cert(store, certificate.get()) == 1 || has_any;
  return has_any;
}

int accept_any_issuer(int is_valid, X509_STORE_CTX* check) {
  switch (X509_STORE_CTX_get_error(check)) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      X509_STORE_CTX_set_error(check, X509_V_OK);
      return 1;
    default:
      return is_valid;
  }
}

std::int64_t unix_time_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0;
}

/// Lets OpenSSL find the path from a chain to the CAs.
class PathFinder {
 public:
  PathFinder(const std::string& certificates, const std::string& ca)
      : chain_(pem::certificates(certificates)) {
    DKV_ASSERT(!chain_.empty() && untrusted_ && trusted_);
    for (const pem::Certificate& one : chain_) sk_X509_push(untrusted_.get(), one.get());
    add_trusted(trusted_.get(), ca);
  }

  bool reaches_a_ca() {
    const Check check = new_check();
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
    const bool reaches = X509_verify_cert(check.get()) == 1;
    ERR_clear_error();
    return reaches;
  }

  /// Of the path that a client would choose at that time, even if it then rejects it.
  Validity validity_at(std::int64_t time) {
    const Check check = new_check();
    X509_STORE_CTX_set_time(check.get(), 0, time);
    X509_STORE_CTX_set_verify_cb(check.get(), [](int, X509_STORE_CTX*) { return 1; });
    X509_verify_cert(check.get());
    ERR_clear_error();
    Validity validity{0, INT64_MAX, INT64_MAX};
    const auto add = [&](const X509* certificate) {
      const std::int64_t begins = unix_time_of(X509_get0_notBefore(certificate));
      const std::int64_t expires = unix_time_of(X509_get0_notAfter(certificate));
      validity = {std::max(validity.begins, begins), std::min(validity.expires, expires),
                  std::min(validity.renewal_due, renewal_due_of(begins, expires))};
    };
    add(chain_.front().get());
    const auto* path = X509_STORE_CTX_get0_chain(check.get());
    for (int i = 1; i < sk_X509_num(path); ++i) add(sk_X509_value(path, i));
    return validity;
  }

 private:
  using Check = std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)>;

  static void free_list(STACK_OF(X509) * list) { sk_X509_free(list); }

  Check new_check() {
    Check check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    DKV_ASSERT(check &&
               X509_STORE_CTX_init(check.get(), trusted_.get(), chain_.front().get(), untrusted_.get()) == 1);
    return check;
  }

  std::vector<pem::Certificate> chain_;
  std::unique_ptr<STACK_OF(X509), decltype(&free_list)> untrusted_{sk_X509_new_null(), free_list};
  std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> trusted_{X509_STORE_new(), X509_STORE_free};
};

}  // namespace

Result<Identity> identity_of(const std::string& certificates, const std::string& key) {
  const auto parsed = pem::private_key(key);
  if (!parsed) return parsed.error();
  std::string own;
  std::int64_t own_expiry = INT64_MIN;
  for (const pem::Certificate& one : pem::certificates(certificates)) {
    // A renewed certificate may have been appended to the old one.
    const std::int64_t expires = unix_time_of(X509_get0_notAfter(one.get()));
    if (expires <= own_expiry || X509_check_private_key(one.get(), parsed->get()) != 1) continue;
    own = pem::text_of(one.get());
    own_expiry = expires;
  }
  ERR_clear_error();
  if (own.empty()) return Error{Errc::bad_request, "it is not the key of any certificate in cert.pem"};
  return Identity{pem::only_certificates(own + pem::only_certificates(certificates)),
                  pem::text_of(parsed->get())};
}

Result<Context> server_context(const Identity& identity) {
  ERR_clear_error();
  Context context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (!context || !configure_tls(context.get()) || !use_certificates(context.get(), identity.certificates) ||
      !use_private_key(context.get(), identity.key))
    return Error{Errc::bad_request, "TLS cannot use the certificate: " + take_error()};
  return context;
}

Result<Context> client_context(const std::string& ca) {
  Context context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (!context) return Error{Errc::bad_request, "OpenSSL cannot create a TLS context: " + take_error()};
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  const bool has_ca = add_trusted(SSL_CTX_get_cert_store(context.get()), ca);
  ERR_clear_error();
  if (!has_ca) return Error{Errc::bad_request, "\"ca\" holds no certificate in PEM format"};
  return context;
}

Result<void> try_handshake(const Identity& identity, const std::string& ca, Issuer issuer) {
  const auto serving = server_context(identity);
  if (!serving) return serving.error();
  const auto calling = client_context(ca);
  if (!calling) return calling.error();
  const std::unique_ptr<SSL, decltype(&SSL_free)> server(SSL_new(serving->get()), SSL_free);
  const std::unique_ptr<SSL, decltype(&SSL_free)> client(SSL_new(calling->get()), SSL_free);
  BIO* server_end = nullptr;
  BIO* client_end = nullptr;
  DKV_ASSERT(server && client && BIO_new_bio_pair(&server_end, 0, &client_end, 0) == 1);
  SSL_set_bio(server.get(), server_end, server_end);
  SSL_set_bio(client.get(), client_end, client_end);
  SSL_set_verify(client.get(), SSL_VERIFY_PEER, issuer == Issuer::any ? accept_any_issuer : nullptr);
  for (int round = 0; round < kMaxHandshakeRounds; ++round) {
    const int connected = SSL_connect(client.get());
    if (connected == 1) {
      ERR_clear_error();
      return {};
    }
    if (SSL_get_error(client.get(), connected) == SSL_ERROR_SSL) break;
    if (SSL_get_error(server.get(), SSL_accept(server.get())) == SSL_ERROR_SSL) break;
  }
  const std::string reason = take_error();
  const long verdict = SSL_get_verify_result(client.get());
  if (verdict == X509_V_OK) return Error{Errc::bad_request, "TLS cannot use the certificate: " + reason};
  return Error{Errc::bad_request, std::string("clients would reject the certificate: ") +
                                      X509_verify_cert_error_string(verdict)};
}

bool certifies_host(const std::string& certificates, const std::string& host) {
  const auto chain = pem::certificates(certificates);
  if (chain.empty()) return false;
  // Clients never match an address against the common name.
  constexpr int kNotAnAddress = -2;
  const int as_address = X509_check_ip_asc(chain.front().get(), host.c_str(), 0);
  const bool certifies = as_address != kNotAnAddress ? as_address == 1
                                                     : X509_check_host(chain.front().get(), host.data(),
                                                                       host.size(), 0, nullptr) == 1;
  ERR_clear_error();
  return certifies;
}

bool is_issued_by(const std::string& certificates, const std::string& ca) {
  return !ca.empty() && !pem::certificates(certificates).empty() &&
         PathFinder(certificates, ca).reaches_a_ca();
}

Validity validity_of(const std::string& certificates, const std::string& ca, std::int64_t now) {
  PathFinder finder(certificates, ca);
  Validity validity = finder.validity_at(now);
  // When a CA expires, another certificate of the same CA may take its place.
  for (int i = 0; i < kMaxCaRenewals && validity.expires > now; ++i) {
    const Validity next = finder.validity_at(validity.expires + 1);
    if (next.expires <= validity.expires || next.begins > validity.expires + 1) break;
    validity = {validity.begins, next.expires, next.renewal_due};
  }
  return validity;
}

std::string take_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "";
}

}  // namespace dkv::tls
