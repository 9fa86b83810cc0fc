// Makes and checks X.509 certificates with OpenSSL. All certificates and keys are PEM text. Errors are
// bad_request.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/result.hpp"

namespace dkv::cli {

/// Apple's systems reject server certificates that last longer than 825 days.
inline constexpr std::uint32_t kMaxCertificateDays = 820;
inline constexpr std::uint32_t kDefaultCertificateDays = 730;

struct Identity {
  std::string certificates;  // the key's own, then any intermediate ones
  std::string key;
};

/// A self-signed CA with a P-256 key and a unique name, valid for ten years.
Result<Identity> new_authority();

/// The CA among `certificates` that has this key.
Result<Identity> find_authority(const std::string& certificates, const std::string& key);

/// A server certificate with a new P-256 key. `hosts` are addresses or DNS names.
Result<Identity> issue_certificate(const Identity& authority, const std::string& node,
                                   const std::vector<std::string>& hosts, std::uint32_t days);

/// The addresses and DNS names of the first certificate.
std::vector<std::string> hosts_of(const std::string& certificates);

/// Whether a client that connects to `host` accepts the names of the first certificate.
bool covers_host(const std::string& certificates, const std::string& host);

/// Checks that the key fits, and that a client which trusts `ca` accepts the chain today. An empty `ca`
/// stands for the system's CAs.
Result<void> verify_identity(const Identity& identity, const std::string& ca);

/// Whether the chain leads to one of the certificates in `ca`, whatever their dates.
bool is_issued_by(const std::string& certificates, const std::string& ca);

/// Each certificate in `text` once, in a standard form. Drops everything else, such as a private key.
std::string only_certificates(const std::string& text);

}  // namespace dkv::cli
