// Tokens and CURVE keys. OpenSSL and libzmq do all the cryptography.
//
// A user has one secret, the token. HTTP sends it, and ZeroMQ uses a key that is derived from it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/operation.hpp"
#include "messages/result.hpp"
#include "messages/user.hpp"

namespace dkv {

/// Both in Z85.
struct KeyPair {
  std::string public_key;
  std::string secret_key;
  bool operator==(const KeyPair&) const = default;
};

/// 256 random bits.
std::string new_token();
/// A token has 32 to 256 characters that an Authorization header can carry. Errors: bad_request, which never
/// quotes the token.
Result<void> check_token(std::string_view token);
/// For messages that quote input: hides most of a result of new_token(), and any token as a URL's password.
std::string without_tokens(std::string text);
/// SHA-256. A slow hash would add nothing, because tokens are random.
std::string hash_token(std::string_view token);
/// The secret key is the SHA-256 of "distrikv curve key:" and the token.
KeyPair key_of_token(std::string_view token);
/// Sets the user's token_hash and public_key.
void set_token(User& user, std::string_view token);

KeyPair new_key();
/// Errors: bad_request.
Result<KeyPair> key_of_secret(std::string_view secret_key);
bool is_curve_key(std::string_view text);

/// The name under which holders of the node key act. No user can have it.
inline constexpr std::string_view kNodeUserName = "(node)";
inline bool is_node(const Caller& caller) { return caller != nullptr && caller->name == kNodeUserName; }

/// The client id under which the outcomes of the caller's idempotent writes are stored. No user can choose
/// another's. Apply it once, where a request enters the cluster. Unchanged for 0, nodes and open ports.
std::uint64_t scoped_client_id(const Caller& caller, std::uint64_t client_id);
/// What stands for this user in a lease's record. Never 0.
std::uint64_t lease_owner_of(std::string_view user);
/// Like scoped_client_id(), for a lease: if the operation uses one, it must be the caller's.
void scope_lease(const Caller& caller, Operation& operation);

std::string to_hex(std::string_view bytes);
/// Empty if `text` is not hexadecimal.
std::string from_hex(std::string_view text);

}  // namespace dkv
