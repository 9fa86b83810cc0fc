#include "gateway/cli/access/credentials_folder.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <dirent.h>
#include <sys/file.h>

#include "topology/access/pem.hpp"
#include "topology/check.hpp"

namespace dkv::cli {

namespace {

constexpr int kMaxClientFileDepth = 2;

/// The lock lasts as long as the result.
Result<std::shared_ptr<void>> lock_folder(const Path& path) {
  DIR* folder = ::opendir(path.c_str());
  if (folder == nullptr) {
    const std::string why = std::strerror(errno);
    return file_error(printable_path(path), why);
  }
  std::shared_ptr<void> lock(folder, [](DIR* open) { ::closedir(open); });
  if (::flock(::dirfd(folder), LOCK_EX) != 0) return file_error(path, std::strerror(errno));
  return lock;
}

/// Leaves out a folder that an interrupted `issue` did not finish: the node key is written last.
std::vector<std::string> node_names_in(const Path& folder) {
  std::vector<std::string> names;
  std::error_code failure;
  for (std::filesystem::directory_iterator at(folder, failure), end; at != end; at.increment(failure)) {
    const std::string name = at->path().filename();
    if (is_name(name) && is_present(at->path() / kNodeKeyFile)) names.push_back(name);
  }
  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace

Result<std::string> read_certificates(const Path& path) {
  const auto text = read_credentials_file(path);
  if (!text) return text.error();
  if (const auto intact = pem::check_certificates(*text); !intact)
    return file_error(path, intact.error().message);
  return pem::only_certificates(*text);
}

Result<std::string> read_token(const Path& path) {
  auto token = read_credentials_file(path);
  if (!token) return token;
  constexpr const char* kSpace = " \t\r\n";
  token->erase(token->find_last_not_of(kSpace) + 1);
  token->erase(0, token->find_first_not_of(kSpace));
  if (const auto valid = check_token(*token); !valid) return file_error(path, valid.error().message);
  return token;
}

Result<Identity> read_own_identity(const Path& own_folder, const std::string& node, const std::string& ca) {
  const bool is_shared = !is_present(own_folder / node) && is_present(own_folder / kCertificateFile);
  const Path folder = is_shared ? own_folder : own_folder / node;
  const auto certificates = read_certificates(folder / kCertificateFile);
  if (!certificates) return certificates.error();
  const auto key = read_credentials_file(folder / kPrivateKeyFile);
  if (!key) return key.error();
  auto identity = tls::identity_of(*certificates, *key);
  if (!identity) return file_error(folder / kPrivateKeyFile, identity.error().message);
  if (const auto valid = tls::try_handshake(*identity, ca); !valid)
    return file_error(folder, valid.error().message + (ca.empty() ? " (they trust the system's CAs)" : ""));
  return identity;
}

std::vector<FileContents> identity_files(const Path& node_folder, const Identity& identity) {
  return {{node_folder / kPrivateKeyFile, identity.key},
          {node_folder / kCertificateFile, identity.certificates, false}};
}

std::vector<std::string> public_keys_of(const std::vector<KeyPair>& keys) {
  std::vector<std::string> public_keys;
  public_keys.reserve(keys.size());
  for (const KeyPair& key : keys) public_keys.push_back(key.public_key);
  return public_keys;
}

bool share_a_key(const std::vector<std::string>& some, const std::vector<std::string>& others) {
  return std::find_first_of(some.begin(), some.end(), others.begin(), others.end()) != some.end();
}

Result<CredentialsFolder> CredentialsFolder::open(const Path& path) {
  CredentialsFolder folder;
  folder.path_ = path;
  auto lock = lock_folder(path);
  if (!lock) return lock.error();
  folder.lock_ = std::move(*lock);
  folder.nodes_ = node_names_in(path / kNodesFolder);
  if (folder.nodes_.empty())
    return file_error(path,
                      "expected the folder that distrikv credentials new made, with nodes/NAME/node.key");
  auto keys = read_node_keys(folder.node_folder(folder.nodes_.front()) / kNodeKeyFile);
  if (!keys) return keys.error();
  folder.node_keys_ = std::move(*keys);
  if (is_present(path / kCaFile) || is_present(folder.node_folder(folder.nodes_.front()) / kCaFile)) {
    auto ca = read_certificates(path / kCaFile);
    if (!ca) return ca.error();
    folder.ca_ = std::move(*ca);
  }
  return folder;
}

std::vector<ClientFile> CredentialsFolder::client_files() const {
  namespace fs = std::filesystem;
  const std::vector<std::string> server_keys = public_keys_of(node_keys_);
  std::vector<ClientFile> files;
  std::error_code failure;
  for (fs::recursive_directory_iterator at(path_, fs::directory_options::skip_permission_denied, failure),
       end;
       at != end; at.increment(failure)) {
    if (at.depth() >= kMaxClientFileDepth) at.disable_recursion_pending();
    if (!at->is_regular_file(failure)) continue;
    auto credentials = read_client_credentials(at->path());
    if (credentials && share_a_key(credentials->server_keys, server_keys))
      files.push_back({at->path(), std::move(*credentials)});
  }
  std::sort(files.begin(), files.end(), [](const auto& a, const auto& b) { return a.path < b.path; });
  return files;
}

Result<Identity> CredentialsFolder::certificate_for(const std::string& node,
                                                    const std::vector<std::string>& hosts,
                                                    const CertificateSource& source) const {
  if (!source.own_folder.empty()) return read_own_identity(source.own_folder, node, ca_);
  const Path key_path = path_ / kCaKeyFile;
  if (!is_present(key_path))
    return file_error(key_path, "the CA's key is missing. Restore it, or pass your own with --certificates");
  if (hosts.empty())
    return Error{Errc::bad_request, "node " + node +
                                        " has no certificate to renew. Run: distrikv credentials issue " +
                                        path_.string() + " --node " + node + " --host ADDRESS"};
  const auto key = read_credentials_file(key_path);
  if (!key) return key.error();
  const auto authority = find_authority(ca_, *key);
  if (!authority) return file_error(key_path, authority.error().message);
  auto identity = issue_certificate(*authority, node, hosts, source.days);
  if (!identity) return identity;
  if (const auto valid = tls::try_handshake(*identity, ca_); !valid)
    return file_error(path_ / kCaFile, valid.error().message);
  return identity;
}

std::vector<std::string> CredentialsFolder::hosts_of_node(const std::string& node) const {
  const auto certificates = read_certificates(node_folder(node) / kCertificateFile);
  return certificates ? hosts_of(*certificates) : std::vector<std::string>();
}

}  // namespace dkv::cli
