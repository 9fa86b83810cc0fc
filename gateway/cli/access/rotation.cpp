#include "gateway/cli/access/rotation.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "topology/access/pem.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kNextCaFile = "next-ca.pem";
constexpr const char* kNextCaKeyFile = "next-ca.key";
constexpr const char* kPreviousCaFile = "previous-ca.pem";
constexpr const char* kNextNodeKeyFile = "next-node.key";

using Files = std::vector<FileContents>;

std::string rotate_command(const CredentialsFolder& folder, const char* arguments) {
  return "distrikv credentials rotate " + folder.path().string() + ' ' + arguments;
}

Error out_of_order(const CredentialsFolder& folder, const std::string& why, const char* arguments) {
  return {Errc::bad_request, why + ". First run: " + rotate_command(folder, arguments)};
}

/// The instruction to copy a file of each node.
std::string copy_to_nodes(const CredentialsFolder& folder, const std::string& files) {
  return "- Copy " + files + " from " + folder.node_folder("NAME").string() + " to each node.";
}

std::string update_clients(const CredentialsFolder& folder) {
  std::vector<std::string> names;
  for (const ClientFile& file : folder.client_files()) names.push_back(file.path);
  return (names.empty() ? "" : "- Copy " + list(names) + " to the clients that use them.\n") +
         "- Update credentials files that are kept elsewhere: distrikv credentials refresh " +
         folder.path().string() + " FILE...\n";
}

/// The instructions after a change of the trusted CAs.
std::string copy_ca(const CredentialsFolder& folder) {
  return copy_to_nodes(folder, kCaFile) + "\n- Copy " + (folder.path() / kCaFile).string() +
         " to all HTTP clients.\n" + update_clients(folder);
}

Result<void> remove_file(const Path& path) {
  std::error_code failure;
  std::filesystem::remove(path, failure);
  if (failure) return file_error(path, failure.message());
  return {};
}

/// Writes the folder's own ca.pem last, so that it shows whether the step is complete.
Result<void> distribute_ca(const CredentialsFolder& folder, const std::string& ca) {
  Files files;
  for (ClientFile& file : folder.client_files()) {
    file.credentials.ca_pem = ca;
    files.push_back({file.path, format_client_credentials(file.credentials)});
  }
  for (const std::string& node : folder.nodes())
    files.push_back({folder.node_folder(node) / kCaFile, ca, false});
  files.push_back({folder.path() / kCaFile, ca, false});
  return replace_files(files);
}

/// Whether the node's certificate is from this CA.
bool uses_ca(const Path& node_folder, const std::string& ca) {
  const auto certificates = read_certificates(node_folder / kCertificateFile);
  return certificates && tls::is_issued_by(*certificates, ca);
}

std::size_t nodes_using_ca(const CredentialsFolder& folder, const std::string& ca) {
  const auto uses = [&](const std::string& node) { return uses_ca(folder.node_folder(node), ca); };
  return static_cast<std::size_t>(std::ranges::count_if(folder.nodes(), uses));
}

/// Stores the new CA, unless an earlier `add` has done so.
Result<std::string> prepare_next_ca(const CredentialsFolder& folder, const std::string& ca_file) {
  const Path path = folder.path() / kNextCaFile;
  const Result<std::string> own = ca_file.empty() ? std::string() : read_certificates(ca_file);
  if (!own) return own.error();
  if (is_present(path)) {
    auto next = read_certificates(path);
    if (!next) return next;
    if (!own->empty() && *own != *next)
      return Error{Errc::bad_request, "a rotation to another CA is in progress. Finish it, or run: " +
                                          rotate_command(folder, "ca cancel")};
    if (own->empty() && nodes_using_ca(folder, *next) > 0)
      return out_of_order(folder, "the nodes have already switched to a new CA", "ca drop");
    return next;
  }
  if (!own->empty() && !holds_usable_ca(*own))
    return file_error(ca_file, "it holds no CA certificate, or only expired ones");
  const Result<Identity> next = own->empty() ? new_authority() : Identity{*own, ""};
  if (!next) return next.error();
  const Path key_path = folder.path() / kNextCaKeyFile;
  const std::vector<FileContents> key_file{{key_path, next->key}};
  Result<void> stored = next->key.empty() ? remove_file(key_path) : replace_files(key_file);
  if (stored)
    stored = replace_files(
        {{folder.path() / kPreviousCaFile, folder.ca(), false}, {path, next->certificates, false}});
  if (!stored) return stored.error();
  return next->certificates;
}

Result<std::string> add_ca(const CredentialsFolder& folder, const std::string& ca_file) {
  const auto next = prepare_next_ca(folder, ca_file);
  if (!next) return next.error();
  if (auto done = distribute_ca(folder, pem::only_certificates(folder.ca() + *next)); !done)
    return done.error();
  const bool has_key = is_present(folder.path() / kNextCaKeyFile);
  return "Step 1 of 3: the old and the new CA are both trusted. No restart is needed.\n" + copy_ca(folder) +
         "When every client trusts both, run: " +
         rotate_command(folder, has_key ? "ca switch" : "ca switch --certificates FOLDER");
}

/// Makes the new CA's key the one that signs.
Result<void> adopt_next_ca_key(const CredentialsFolder& folder) {
  const auto key = read_credentials_file(folder.path() / kNextCaKeyFile);
  if (!key)
    return Error{Errc::bad_request, "the new CA is your own: pass its certificates with --certificates"};
  return replace_files({{folder.path() / kCaKeyFile, *key}});
}

Result<std::string> switch_ca(const CredentialsFolder& folder, const std::string& next,
                              const CertificateSource& source) {
  if (pem::only_certificates(folder.ca() + next) != folder.ca())
    return out_of_order(folder, "the first step was interrupted", "ca add");
  const bool signs = source.own_folder.empty();
  if (signs &&
      (is_present(folder.path() / kNextCaKeyFile) || nodes_using_ca(folder, next) < folder.nodes().size())) {
    if (auto adopted = adopt_next_ca_key(folder); !adopted) return adopted.error();
  }
  Files files;
  for (const std::string& node : folder.nodes()) {
    if (signs && uses_ca(folder.node_folder(node), next)) continue;
    const auto identity = signs ? folder.certificate_for(node, folder.hosts_of_node(node), source)
                                : read_own_identity(source.own_folder, node, next);
    if (!identity) return identity.error();
    for (FileContents& file : identity_files(folder.node_folder(node), *identity))
      files.push_back(std::move(file));
  }
  if (auto done = replace_files(files); !done) return done.error();
  return "Step 2 of 3: all certificates are from the new CA. No restart is needed.\n" +
         copy_to_nodes(folder, "cert.pem and key.pem") +
         "\nThen run distrikv status, which names each node that still serves its old certificate. Only when "
         "there is none, run: " +
         rotate_command(folder, "ca drop");
}

Result<void> end_ca_rotation(const CredentialsFolder& folder) {
  for (const char* name : {kNextCaKeyFile, kPreviousCaFile, kNextCaFile}) {
    if (auto removed = remove_file(folder.path() / name); !removed) return removed;
  }
  return {};
}

/// What clients trusted before `add`. Older releases did not record it.
std::string previous_ca(const CredentialsFolder& folder, const std::string& next) {
  if (auto recorded = read_certificates(folder.path() / kPreviousCaFile)) return std::move(*recorded);
  return pem::only_certificates(next + folder.ca()).substr(next.size());
}

Result<std::string> cancel_ca(const CredentialsFolder& folder, const std::string& next) {
  std::string previous = previous_ca(folder, next);
  if (previous.empty()) previous = folder.ca();  // `add` has added nothing
  const auto key = read_credentials_file(folder.path() / kCaKeyFile);
  const bool signs_with_next = key && find_authority(next, *key) && !find_authority(previous, *key);
  if (signs_with_next || nodes_using_ca(folder, previous) < folder.nodes().size())
    return Error{Errc::bad_request,
                 "the switch to the new CA has begun. Finish this rotation, and then start another one"};
  Result<void> done = distribute_ca(folder, previous);
  if (done) done = end_ca_rotation(folder);
  if (!done) return done.error();
  return "The rotation is cancelled: only the old CA is trusted.\n" + copy_ca(folder) +
         "You can then start again.";
}

Result<std::string> drop_ca(const CredentialsFolder& folder, const std::string& next) {
  if (nodes_using_ca(folder, next) < folder.nodes().size())
    return out_of_order(folder, "some certificates are still from the old CA", "ca switch");
  Result<void> done = distribute_ca(folder, next);
  // The key of the old CA is still here if the new one is the operator's own.
  const auto key = read_credentials_file(folder.path() / kCaKeyFile);
  if (done && key && find_authority(folder.ca(), *key) && !find_authority(next, *key))
    done = remove_file(folder.path() / kCaKeyFile);
  if (done) done = end_ca_rotation(folder);
  if (!done) return done.error();
  return "Step 3 of 3: only the new CA is trusted. No restart is needed.\n" + copy_ca(folder) +
         "The rotation is then complete.";
}

/// Writes the first node's file last, so that CredentialsFolder::node_keys() shows whether the step is
/// complete.
Result<void> distribute_keys(const CredentialsFolder& folder, const std::vector<KeyPair>& keys) {
  Files files;
  for (ClientFile& file : folder.client_files()) {
    file.credentials.server_keys = public_keys_of(keys);
    files.push_back({file.path, format_client_credentials(file.credentials)});
  }
  for (auto node = folder.nodes().rbegin(); node != folder.nodes().rend(); ++node)
    files.push_back({folder.node_folder(*node) / kNodeKeyFile, format_node_keys(keys)});
  return replace_files(files);
}

std::size_t nodes_using_key(const CredentialsFolder& folder, const KeyPair& key) {
  const auto uses = [&](const std::string& node) {
    const auto keys = read_node_keys(folder.node_folder(node) / kNodeKeyFile);
    return keys && keys->front() == key;
  };
  return static_cast<std::size_t>(std::ranges::count_if(folder.nodes(), uses));
}

Result<std::string> add_node_key(const CredentialsFolder& folder, const KeyPair& next) {
  if (nodes_using_key(folder, next) > 0)
    return out_of_order(folder, "the nodes have already switched to a new key", "node-key drop");
  std::vector<KeyPair> keys = folder.node_keys();
  std::erase(keys, next);
  keys.push_back(next);
  if (auto done = distribute_keys(folder, keys); !done) return done.error();
  return "Step 1 of 3: the old and the new node key are both trusted. No restart is needed.\n" +
         copy_to_nodes(folder, kNodeKeyFile) + '\n' + update_clients(folder) +
         "When every node and client has both, run: " + rotate_command(folder, "node-key switch");
}

Result<std::string> switch_node_key(const CredentialsFolder& folder, const KeyPair& next) {
  std::vector<KeyPair> keys = folder.node_keys();
  if (std::erase(keys, next) == 0)
    return out_of_order(folder, "the first step was interrupted", "node-key add");
  keys.insert(keys.begin(), next);
  if (auto done = distribute_keys(folder, keys); !done) return done.error();
  return "Step 2 of 3: the new node key comes first.\n" + copy_to_nodes(folder, kNodeKeyFile) +
         "\n- Restart the nodes one at a time. After each, wait until distrikv status says that all is "
         "well.\n"
         "Only when every node has restarted, run: " +
         rotate_command(folder, "node-key drop");
}

Result<std::string> drop_node_key(const CredentialsFolder& folder, const KeyPair& next) {
  if (nodes_using_key(folder, next) < folder.nodes().size())
    return out_of_order(folder, "some nodes still use the old key", "node-key switch");
  Result<void> done = distribute_keys(folder, {next});
  if (done) done = remove_file(folder.path() / kNextNodeKeyFile);
  if (!done) return done.error();
  return "Step 3 of 3: only the new node key is trusted. A node that has not restarted since step 2 is "
         "unreachable until it does.\n" +
         copy_to_nodes(folder, kNodeKeyFile) + '\n' + update_clients(folder) +
         "The rotation is then complete.";
}

Result<std::string> cancel_node_key(const CredentialsFolder& folder, const KeyPair& next) {
  if (nodes_using_key(folder, next) > 0)
    return Error{Errc::bad_request,
                 "the switch to the new key has begun. Finish this rotation, and then start another one"};
  std::vector<KeyPair> keys = folder.node_keys();
  std::erase(keys, next);
  Result<void> done = distribute_keys(folder, keys);
  if (done) done = remove_file(folder.path() / kNextNodeKeyFile);
  if (!done) return done.error();
  return "The rotation is cancelled: only the old node key is trusted.\n" +
         copy_to_nodes(folder, kNodeKeyFile) + '\n' + update_clients(folder) + "You can then start again.";
}

/// A repeated `drop` or `cancel` cannot be told from one without a rotation, so both succeed.
Result<std::string> without_rotation(const CredentialsFolder& folder, RotationStep step, const char* add) {
  if (step == RotationStep::switch_to) return out_of_order(folder, "no rotation is in progress", add);
  return "No rotation is in progress, so nothing was changed. To start one, run: " +
         rotate_command(folder, add);
}

}  // namespace

Result<std::string> rotate_ca(const CredentialsFolder& folder, RotationStep step, const std::string& ca_file,
                              const CertificateSource& source) {
  if (folder.ca().empty())
    return file_error(folder.path(),
                      "clients trust the system's CAs, so there is none to rotate. Install new certificates "
                      "with distrikv credentials issue");
  if (step == RotationStep::add) return add_ca(folder, ca_file);
  if (!is_present(folder.path() / kNextCaFile)) return without_rotation(folder, step, "ca add");
  const auto next = read_certificates(folder.path() / kNextCaFile);
  if (!next) return next.error();
  if (step == RotationStep::cancel) return cancel_ca(folder, *next);
  return step == RotationStep::drop ? drop_ca(folder, *next) : switch_ca(folder, *next, source);
}

Result<std::string> rotate_node_key(const CredentialsFolder& folder, RotationStep step) {
  const Path path = folder.path() / kNextNodeKeyFile;
  if (!is_present(path)) {
    if (step != RotationStep::add) return without_rotation(folder, step, "node-key add");
    if (folder.node_keys().size() >= kMaxNodeKeys)
      return file_error(folder.node_folder(folder.nodes().front()) / kNodeKeyFile,
                        "it has no room for a fifth key");
    if (auto stored = replace_files({{path, format_node_keys({new_key()})}}); !stored) return stored.error();
  }
  const auto next = read_node_keys(path);
  if (!next) return next.error();
  if (step == RotationStep::add) return add_node_key(folder, next->front());
  if (step == RotationStep::cancel) return cancel_node_key(folder, next->front());
  return step == RotationStep::drop ? drop_node_key(folder, next->front())
                                    : switch_node_key(folder, next->front());
}

Result<std::string> refresh_client_files(const CredentialsFolder& folder,
                                         const std::vector<std::string>& paths) {
  Files files;
  for (const std::string& path : paths) {
    auto credentials = read_client_credentials(path);
    if (!credentials) return credentials.error();
    if (credentials->token.empty()) return file_error(path, "expected a credentials file, not a folder");
    credentials->ca_pem = folder.ca();
    credentials->server_keys = public_keys_of(folder.node_keys());
    files.push_back({path, format_client_credentials(*credentials)});
  }
  if (auto done = replace_files(files); !done) return done.error();
  return "Updated the CA and the node keys in " + list(paths) + '.';
}

}  // namespace dkv::cli
