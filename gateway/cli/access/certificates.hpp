// Makes X.509 certificates with OpenSSL. All certificates and keys are PEM text. Errors are
// bad_request.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "topology/access/tls.hpp"

namespace dkv::cli {

/// Apple's systems reject server certificates that last longer than 825 days.
inline constexpr std::uint32_t kMaxCertificateDays = 820;
inline constexpr std::uint32_t kDefaultCertificateDays = 730;

using tls::Identity;

/// A self-signed CA with a P-256 key and a unique name, valid for ten years.
Result<Identity> new_authority();

/// The CA among `certificates` that has this key.
Result<Identity> find_authority(const std::string& certificates, const std::string& key);

/// A server certificate with a new P-256 key. `hosts` are addresses or DNS names.
Result<Identity> issue_certificate(const Identity& authority, const std::string& node,
                                   const std::vector<std::string>& hosts, std::uint32_t days);

/// The addresses and DNS names of the first certificate.
std::vector<std::string> hosts_of(const std::string& certificates);

/// Whether any of the certificates can issue others, or is its own issuer, and has not expired.
bool holds_usable_ca(const std::string& certificates);

}  // namespace dkv::cli
