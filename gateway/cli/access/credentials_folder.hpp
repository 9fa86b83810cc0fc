// The operator's folder with all credentials of a cluster. README.md lists its files. Errors are bad_request.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "gateway/cli/access/certificates.hpp"
#include "gateway/cli/access/private_file.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::cli {

inline constexpr const char* kCaKeyFile = "ca.key";
inline constexpr const char* kAdminTokenFile = "admin.token";
inline constexpr const char* kAdminCredentialsFile = "admin.json";
inline constexpr const char* kNodesFolder = "nodes";

/// Where node certificates come from.
struct CertificateSource {
  /// The operator's own: NAME/cert.pem and NAME/key.pem for each node, or one pair for all. Empty: the
  /// folder's CA signs new ones.
  std::string own_folder{};
  std::uint32_t days = kDefaultCertificateDays;
};

struct ClientFile {
  Path path;
  ClientCredentials credentials;
};

/// The certificates in a file, of which there must be at least one.
Result<std::string> read_certificates(const Path& path);

/// A valid token, which is alone in its file apart from white space.
Result<std::string> read_token(const Path& path);

/// A node's certificate from CertificateSource::own_folder, checked against `ca`.
Result<Identity> read_own_identity(const Path& own_folder, const std::string& node, const std::string& ca);

std::vector<FileContents> identity_files(const Path& node_folder, const Identity& identity);
std::vector<std::string> public_keys_of(const std::vector<KeyPair>& keys);
bool share_a_key(const std::vector<std::string>& some, const std::vector<std::string>& others);

/// An existing folder. Other commands wait while this object has it open.
class CredentialsFolder {
 public:
  static Result<CredentialsFolder> open(const Path& path);

  const Path& path() const { return path_; }
  /// Ordered, and never empty.
  const std::vector<std::string>& nodes() const { return nodes_; }
  Path node_folder(const std::string& node) const { return path_ / kNodesFolder / node; }
  /// The certificates that clients trust. Empty: the system's.
  const std::string& ca() const { return ca_; }
  /// Those of the first node. The others differ only after an interrupted rotation.
  const std::vector<KeyPair>& node_keys() const { return node_keys_; }

  /// This cluster's credentials files, in the folder and up to two levels below it.
  std::vector<ClientFile> client_files() const;

  /// A new certificate for the node: one of the operator's, or one for `hosts` that is signed with ca.key.
  Result<Identity> certificate_for(const std::string& node, const std::vector<std::string>& hosts,
                                   const CertificateSource& source) const;
  /// The names in the node's present certificate.
  std::vector<std::string> hosts_of_node(const std::string& node) const;

 private:
  Path path_;
  std::shared_ptr<void> lock_;
  std::vector<std::string> nodes_;
  std::string ca_;
  std::vector<KeyPair> node_keys_;
};

}  // namespace dkv::cli
