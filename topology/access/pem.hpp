// Reads and writes certificates and private keys as PEM text, with OpenSSL. No function leaves an error in
// its queue.
#pragma once

#include <memory>
#include <openssl/types.h>
#include <string>
#include <vector>

#include "messages/result.hpp"

namespace dkv::pem {

using Certificate = std::unique_ptr<X509, void (*)(X509*)>;
using PrivateKey = std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)>;

/// In order, up to the first damaged one. Other blocks, and text between blocks, are skipped.
std::vector<Certificate> certificates(const std::string& text);
/// For a user's file. Errors: bad_request, if it has no certificate or a damaged one.
Result<void> check_certificates(const std::string& text);
/// Never asks for a passphrase. Errors: bad_request.
Result<PrivateKey> private_key(const std::string& text);

/// Begins the common name of each CA that `distrikv credentials` makes.
inline constexpr const char* kGeneratedCaName = "distrikv CA ";
bool is_generated_ca(X509* certificate);
/// The name of the certificate, and of its folder, that all nodes share.
inline constexpr const char* kSharedName = "shared";
/// The name that `distrikv credentials` has issued the first certificate to. Empty if another CA has issued
/// it.
std::string issued_name(const std::string& text);

std::string text_of(X509* certificate);
std::string text_of(EVP_PKEY* key);
/// Each certificate in `text` once, in a standard form. Drops everything else, such as a private key.
std::string only_certificates(const std::string& text);

}  // namespace dkv::pem
