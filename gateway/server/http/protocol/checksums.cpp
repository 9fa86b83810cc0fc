#include "gateway/server/http/protocol/checksums.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <string>

#include "messages/codec/base64.hpp"
#include "topology/access/keys.hpp"

namespace dkv::http {

namespace {

/// Null for an unknown algorithm.
const EVP_MD* digest_named(std::string_view name) {
  if (same_name(name, "md5")) return EVP_md5();
  if (same_name(name, "sha") || same_name(name, "sha-1")) return EVP_sha1();
  if (same_name(name, "sha-256")) return EVP_sha256();
  if (same_name(name, "sha-384")) return EVP_sha384();
  return same_name(name, "sha-512") ? EVP_sha512() : nullptr;
}

/// Removes and returns what precedes the first `separator`, and removes that too.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view piece = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(piece.size() + 1, text.size()));
  return piece;
}

/// Removes white space, and the quotes or colons around a value.
std::string_view unwrapped(std::string_view text) {
  constexpr std::string_view kWrapping = " \t\r\":";
  text.remove_prefix(std::min(text.find_first_not_of(kWrapping), text.size()));
  return text.substr(0, text.find_last_not_of(kWrapping) + 1);
}

/// Whether `given` spells these bytes in hex, or in either base64 alphabet, with or without padding.
bool spells(std::string_view given, std::string_view bytes) {
  if (same_name(given, to_hex(bytes))) return true;
  std::string text(given);
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  text.resize((text.size() + 3) / 4 * 4, '=');
  return text == to_base64(bytes);
}

class BodyDigests {
 public:
  explicit BodyDigests(std::string_view body) : body_(body) {}

  Result<void> verify_lines(std::string_view lines) {
    while (!lines.empty()) {
      std::string_view list = take_until(lines, '\n');
      const std::string_view field = take_until(list, ':');
      if (!is_checksum_field(field)) continue;
      while (!list.empty()) {
        std::string_view member = take_until(list, ',');
        const std::string_view algorithm =
            same_name(field, "Content-MD5") ? "md5" : unwrapped(take_until(member, '='));
        if (auto verified = verify(field, algorithm, unwrapped(take_until(member, ';'))); !verified)
          return verified;
      }
    }
    return {};
  }

 private:
  Result<void> verify(std::string_view field, std::string_view algorithm, std::string_view given) {
    const EVP_MD* digest = digest_named(algorithm);
    if (digest == nullptr || given.empty()) return {};
    const std::string& actual = hash(digest);
    if (actual.empty() || spells(given, actual)) return {};
    return Error{Errc::bad_request, std::string(field) + " does not match the body, whose " +
                                        std::string(algorithm) + " is " + to_base64(actual) +
                                        "; nothing was written"};
  }

  /// Empty if OpenSSL lacks the algorithm, as it lacks MD5 in FIPS mode.
  const std::string& hash(const EVP_MD* digest) {
    const auto [known, is_new] = hashes_.try_emplace(digest);
    if (!is_new) return known->second;
    std::array<unsigned char, EVP_MAX_MD_SIZE> bytes{};
    unsigned size = 0;
    if (EVP_Digest(body_.data(), body_.size(), bytes.data(), &size, digest, nullptr) == 1) {
      known->second.assign(reinterpret_cast<const char*>(bytes.data()), size);
    } else {
      ERR_clear_error();  // TLS reads the same queue
    }
    return known->second;
  }

  std::string_view body_;
  std::map<const EVP_MD*, std::string> hashes_;
};

}  // namespace

bool is_checksum_field(std::string_view name) {
  return same_name(name, "Content-MD5") || same_name(name, "Content-Digest") ||
         same_name(name, "Repr-Digest") || same_name(name, "Digest");
}

[[gnu::noinline]] Result<void> verify_checksums(const Request& request) {
  BodyDigests digests(request.body);
  if (auto verified = digests.verify_lines(request.fields.checksum_lines); !verified) return verified;
  return digests.verify_lines(request.fields.trailer_lines);
}

}  // namespace dkv::http
