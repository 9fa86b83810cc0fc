// Credentials on disk: a node's folder and a client's file. README.md has both formats.
// Errors are bad_request. They name the file and the cause, and never quote a secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "topology/access/keys.hpp"

namespace dkv {

// The files of a node's folder.
inline constexpr const char* kCertificateFile = "cert.pem";
inline constexpr const char* kPrivateKeyFile = "key.pem";
inline constexpr const char* kCaFile = "ca.pem";
inline constexpr const char* kNodeKeyFile = "node.key";
inline constexpr const char* kFirstAdminFile = "admin.hash";

inline constexpr const char* kFirstAdminName = "admin";
inline constexpr const char* kCredentialsVariable = "DISTRIKV_CREDENTIALS";
/// Two are enough for a rotation. A connection may try each.
inline constexpr std::size_t kMaxNodeKeys = 4;

struct NodeCredentials {
  /// The node listens and connects with the first. It trusts all of them.
  std::vector<KeyPair> keys;
  /// The only user until a command changes the users.
  User first_admin;
  std::string certificate_pem;  // the node's certificate, then any intermediate ones
  std::string private_key_pem;
  std::int64_t certificate_expires = 0;  // Unix time: the earliest of the chain and of the CA that signed it
  bool operator==(const NodeCredentials&) const = default;
};

/// Also checks that the private key belongs to the certificate, and that other users cannot read secrets.
Result<NodeCredentials> read_node_credentials(const std::string& folder);

/// Whether the first certificate in `chain_pem` is valid for this address or host name.
bool certifies_host(const std::string& chain_pem, const std::string& host);
/// Whether a client that trusts `ca_pem` accepts the chain, apart from its names and dates.
bool is_issued_by(const std::string& chain_pem, const std::string& ca_pem);

struct ClientCredentials {
  std::string token;  // empty for a node's folder, which cannot log in over HTTP
  KeyPair key{};
  std::string ca_pem{};                    // empty: trust the system's CAs
  std::vector<std::string> server_keys{};  // the public node keys, in the order in which to try them
  bool allow_open = false;                 // also use ports that are not secured yet
  bool operator==(const ClientCredentials&) const = default;
};

/// `path` is a credentials file, or a node's folder, which gives an admin's rights over ZeroMQ.
Result<ClientCredentials> read_client_credentials(const std::string& path);

/// The text of a credentials file.
std::string format_client_credentials(const ClientCredentials& credentials);
/// The text of kFirstAdminFile.
std::string format_first_admin(std::string_view token);
/// The keys in a file like kNodeKeyFile, and the text of such a file.
Result<std::vector<KeyPair>> read_node_keys(const std::string& path);
std::string format_node_keys(const std::vector<KeyPair>& keys);

/// A text file of at most 1 MiB that is not blank. Drops a byte order mark, and turns a lone CR into LF.
Result<std::string> read_credentials_file(const std::string& path);

}  // namespace dkv
