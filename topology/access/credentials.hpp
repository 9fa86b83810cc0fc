// Credentials on disk: a node's folder and a client's file. README.md has both formats.
// Errors are bad_request. They name the file and the cause, and never quote a secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "topology/access/expiry.hpp"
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
  std::string certificate_pem;  // the node's certificate, then any intermediate ones, and nothing else
  std::string private_key_pem;
  std::string ca_pem{};  // only certificates; empty: the system's CAs
  Validity validity{};   // of the certificate and its CAs together
  bool operator==(const NodeCredentials&) const = default;
};

/// Also checks that the private key belongs to the certificate, and that other users cannot read secrets.
Result<NodeCredentials> read_node_credentials(const std::string& folder);

/// The two halves of read_node_credentials(), which a running node replaces independently.
Result<void> read_keys_of_node(const std::string& folder, NodeCredentials& into);
Result<void> read_certificate_of_node(const std::string& folder, NodeCredentials& into);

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

/// The text of a credentials file. Of `ca_pem`, it has only the certificates.
std::string format_client_credentials(const ClientCredentials& credentials);
/// The text of kFirstAdminFile.
std::string format_first_admin(std::string_view token);
/// The keys in a file like kNodeKeyFile, and the text of such a file.
Result<std::vector<KeyPair>> read_node_keys(const std::string& path);
std::string format_node_keys(const std::vector<KeyPair>& keys);

/// `path` for a message. If it names no file, it may be a secret that was given in place of its file. Then
/// only the folders that exist are shown.
std::string printable_path(const std::string& path);

/// A text file of at most 1 MiB that is not blank. Drops a byte order mark, and turns a lone CR into LF.
Result<std::string> read_credentials_file(const std::string& path);

}  // namespace dkv
