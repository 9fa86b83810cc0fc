// Verifies the checksums that a request gives for its body, in headers or in the trailer: Content-MD5,
// Content-Digest and Repr-Digest (RFC 9530), and Digest (RFC 3230). Values may be in base64 or hex.
#pragma once

#include <string_view>

#include "gateway/server/http/protocol/head.hpp"
#include "messages/result.hpp"

namespace dkv::http {

bool is_checksum_field(std::string_view name);

/// Checks MD5, SHA-1, SHA-256, SHA-384 and SHA-512, and ignores other algorithms. It hashes the body at most
/// once for each. Errors: bad_request.
Result<void> verify_checksums(const Request& request);

}  // namespace dkv::http
