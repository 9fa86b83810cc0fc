#include "topology/access/keys.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <zmq.h>

namespace dkv {

namespace {

constexpr std::size_t kRawKeyBytes = 32;
constexpr std::size_t kMinTokenBytes = 32;
constexpr std::size_t kMaxTokenBytes = 256;
constexpr std::string_view kTokenPrefix = "dkv_";

using Z85Buffer = std::array<char, kCurveKeyBytes + 1>;

bool is_token_character(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
         std::string_view("-._~+/=").find(c) != std::string_view::npos;
}

/// Hides a user's own token in "://USER:TOKEN@". A port and a path with an "@" stay.
void hide_passwords(std::string& text) {
  constexpr std::size_t kMaxPortDigits = 5;
  for (std::size_t at = text.find("://"); at != std::string::npos; at = text.find("://", at + 1)) {
    const std::size_t colon = text.find_first_of(":/@ ", at + 3);
    if (colon == std::string::npos || text[colon] != ':') continue;
    const std::string_view rest = std::string_view(text).substr(colon + 1);
    const std::string_view password(rest.begin(), std::ranges::find_if_not(rest, is_token_character));
    if (password.size() < kMinTokenBytes || !rest.substr(password.size()).starts_with('@')) continue;
    const std::size_t digits = password.find_first_not_of("0123456789");
    const bool is_port = digits > 0 && digits <= kMaxPortDigits && password[digits] == '/';
    if (!is_port) text.replace(colon + 1, password.size(), "(hidden)");
  }
}

std::string sha256(std::string_view bytes) {
  // Fetched once: looking the algorithm up takes longer than hashing a token.
  static const EVP_MD* const algorithm = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::string digest(kTokenHashBytes, '\0');
  DKV_ASSERT(EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr,
                        algorithm, nullptr) == 1);
  return digest;
}

std::string random_key_bytes() {
  std::string bytes(kRawKeyBytes, '\0');
  DKV_ASSERT(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), kRawKeyBytes) == 1);
  return bytes;
}

KeyPair key_of_bytes(const std::string& secret) {
  Z85Buffer text{};
  zmq_z85_encode(text.data(), reinterpret_cast<const std::uint8_t*>(secret.data()), secret.size());
  auto key = key_of_secret(text.data());
  DKV_ASSERT(key.has_value());
  return std::move(*key);
}

std::uint64_t scoped_id(std::string_view user, std::uint64_t id) {
  const std::string digest = sha256(std::string(user) + ':' + std::to_string(id));
  std::uint64_t scoped = 0;
  for (std::size_t i = 0; i < sizeof scoped; ++i)
    scoped = scoped << 8 | static_cast<unsigned char>(digest[i]);
  return scoped | 1;
}

}  // namespace

std::string new_token() { return std::string(kTokenPrefix) + to_hex(random_key_bytes()); }

Result<void> check_token(std::string_view token) {
  if (token.size() >= kMinTokenBytes && token.size() <= kMaxTokenBytes &&
      std::all_of(token.begin(), token.end(), is_token_character))
    return {};
  return Error{Errc::bad_request, "a token must have 32 to 256 characters: letters, digits and -._~+/="};
}

std::string without_tokens(std::string text) {
  for (std::size_t at = text.find(kTokenPrefix); at != std::string::npos; at = text.find(kTokenPrefix, at)) {
    at += kTokenPrefix.size();
    const std::size_t digits = std::min(text.find_first_not_of("0123456789abcdef", at), text.size()) - at;
    if (digits >= kMinTokenBytes) text.replace(at, digits, "(hidden)");
  }
  hide_passwords(text);
  return text;
}

std::string hash_token(std::string_view token) { return sha256(token); }

KeyPair key_of_token(std::string_view token) {
  return key_of_bytes(sha256("distrikv curve key:" + std::string(token)));
}

void set_token(User& user, std::string_view token) {
  user.token_hash = hash_token(token);
  user.public_key = key_of_token(token).public_key;
}

KeyPair new_key() { return key_of_bytes(random_key_bytes()); }

bool is_curve_key(std::string_view text) {
  std::array<std::uint8_t, kRawKeyBytes> bytes{};
  // libzmq's decoder checks the range of a character only in recent versions.
  return text.size() == kCurveKeyBytes &&
         std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; }) &&
         zmq_z85_decode(bytes.data(), std::string(text).c_str()) != nullptr;
}

Result<KeyPair> key_of_secret(std::string_view secret_key) {
  if (!is_curve_key(secret_key)) return Error{Errc::bad_request, "a CURVE key must have 40 Z85 characters"};
  Z85Buffer public_key{};
  if (zmq_curve_public(public_key.data(), std::string(secret_key).c_str()) != 0)
    return Error{Errc::bad_request, "this libzmq was built without CURVE"};
  return KeyPair{public_key.data(), std::string(secret_key)};
}

std::uint64_t scoped_client_id(const Caller& caller, std::uint64_t client_id) {
  if (client_id == 0 || caller == nullptr || is_node(caller)) return client_id;
  return scoped_id(caller->name, client_id);
}

std::uint64_t lease_owner_of(std::string_view user) { return scoped_id(user, 1); }

void scope_lease(const Caller& caller, Operation& operation) {
  if (operation.uses_lease() && caller != nullptr && !is_node(caller))
    operation.set_lease_owner(lease_owner_of(caller->name));
}

std::string to_hex(std::string_view bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += {kDigits[byte >> 4], kDigits[byte & 15]};
  }
  return text;
}

std::string from_hex(std::string_view text) {
  std::string bytes;
  for (; text.size() >= 2; text.remove_prefix(2)) {
    unsigned char byte = 0;
    if (std::from_chars(text.data(), text.data() + 2, byte, 16).ptr != text.data() + 2) return {};
    bytes += static_cast<char>(byte);
  }
  return text.empty() ? bytes : std::string();
}

}  // namespace dkv
