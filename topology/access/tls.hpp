// The TLS settings of nodes and clients, and checks of certificates that use those same settings. OpenSSL
// makes every decision. Certificates and keys are PEM text, and an empty `ca` stands for the system's CAs.
// Errors are bad_request.
#pragma once

#include <cstdint>
#include <memory>
#include <openssl/types.h>
#include <string>

#include "messages/result.hpp"
#include "topology/access/expiry.hpp"

namespace dkv::tls {

using Context = std::shared_ptr<SSL_CTX>;

struct Identity {
  std::string certificates;  // the key's own, then any intermediate ones
  std::string key;
};

/// Takes the first private key in `key` and the certificates in `certificates`, and nothing else. So both may
/// be the same file, in any order.
Result<Identity> identity_of(const std::string& certificates, const std::string& key);

Result<Context> server_context(const Identity& identity);
/// As in curl, an intermediate CA can be the trusted one.
Result<Context> client_context(const std::string& ca);

enum class Issuer : std::uint8_t { trusted, any };

/// A handshake in memory between the two contexts above. It checks everything but the host name.
Result<void> try_handshake(const Identity& identity, const std::string& ca, Issuer issuer = Issuer::trusted);

/// Whether the first certificate is valid for this address or host name.
bool certifies_host(const std::string& certificates, const std::string& host);
/// Whether the chain leads to one of the certificates in `ca`, whatever their dates. False for an empty `ca`.
bool is_issued_by(const std::string& certificates, const std::string& ca);

/// Of the path from the first certificate to `ca`, as far as it leads. Certificates beside that path do not
/// count, nor does a CA that has been renewed. REQUIRES: there is a certificate.
Validity validity_of(const std::string& certificates, const std::string& ca, std::int64_t now);

/// The reason for this thread's last OpenSSL failure, or "". Clears the thread's errors.
std::string take_error();

}  // namespace dkv::tls
