#include "gateway/cli/access/issuing.hpp"

#include <algorithm>
#include <map>

#include "gateway/cli/console.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "topology/access/pem.hpp"
#include "topology/check.hpp"
#include "topology/endpoint.hpp"

namespace dkv::cli {

namespace {

/// What all nodes of a cluster have in common.
struct SharedFiles {
  std::string ca;
  std::string first_admin;
  std::vector<KeyPair> keys;
};

std::vector<FileContents> node_files(const Path& folder, const Identity& identity,
                                     const SharedFiles& shared) {
  std::vector<FileContents> files = identity_files(folder, identity);
  if (!shared.ca.empty()) files.push_back({folder / kCaFile, shared.ca, false});
  files.push_back({folder / kFirstAdminFile, shared.first_admin});
  files.push_back({folder / kNodeKeyFile, format_node_keys(shared.keys)});
  return files;
}

void add_host(std::vector<std::string>& hosts, const std::string& host) {
  if (std::find(hosts.begin(), hosts.end(), host) == hosts.end()) hosts.push_back(host);
}

/// Clients accept a wildcard only as the whole first label, and with two more labels after it.
Result<void> add_typed_hosts(std::vector<std::string>& hosts, const std::vector<std::string>& typed) {
  for (const std::string& text : typed) {
    const std::string wildcard = text.starts_with("*.") ? "*." : "";
    const auto host = parse_host(text.substr(wildcard.size()));
    if (!host) return Error{Errc::bad_request, "--host: \"" + text + "\" is not an address or a host name"};
    if (!wildcard.empty() && (parse_address(*host) || host->find('.') == std::string::npos))
      return Error{Errc::bad_request,
                   "--host: \"" + text + "\" needs a domain of at least two labels, as in *.kv.example"};
    add_host(hosts, wildcard + *host);
  }
  return {};
}

/// The host that clients use comes first.
std::vector<std::string> hosts_in_topology(const NodeInfo& node) {
  std::vector<std::string> hosts;
  for (const std::string& endpoint : {node.http, node.peer}) add_host(hosts, parse_endpoint(endpoint)->host);
  return hosts;
}

using HostsByFolder = std::map<std::string, std::vector<std::string>>;

Result<HostsByFolder> hosts_to_certify(const Topology* topology, const NewCredentials& wanted) {
  HostsByFolder folders;
  if (topology != nullptr) {
    for (const NodeInfo& node : topology->nodes) folders[node.name] = hosts_in_topology(node);
  } else if (wanted.hosts.empty()) {
    return Error{Errc::bad_request,
                 "specify --topology FILE for one folder per node, or --host NAME for one that all share"};
  } else {
    folders[pem::kSharedName] = {};
  }
  for (auto& [name, hosts] : folders) {
    if (auto added = add_typed_hosts(hosts, wanted.hosts); !added) return added.error();
  }
  return folders;
}

/// Only a warning, because clients may reach the node by another name.
void warn_unless_covered(const Identity& identity, const std::string& node, const std::string& host) {
  if (!tls::certifies_host(identity.certificates, host))
    warn("the certificate of " + node + " does not name " + host +
         ": clients that use this host will reject it");
}

/// With the operator's own certificates, the result has no key.
Result<Identity> first_authority(const NewCredentials& wanted) {
  if (wanted.certificates.own_folder.empty()) {
    if (!wanted.ca_file.empty()) return Error{Errc::bad_request, "--ca requires --certificates"};
    return new_authority();
  }
  if (wanted.ca_file.empty()) return Identity{};
  auto ca = read_certificates(wanted.ca_file);
  if (!ca) return ca.error();
  return Identity{std::move(*ca), ""};
}

/// Creates all files or none.
Result<void> create_all(const Path& path, const std::vector<FileContents>& files) {
  Result<void> outcome = create_private_folder(path);
  if (outcome) outcome = create_private_folder(path / kNodesFolder);
  std::vector<Path> created;
  for (const FileContents& file : files) {
    if (outcome) outcome = create_private_folder(folder_of(file.path));
    if (outcome) outcome = create_private_file(file.path, file.text);
    if (outcome) created.push_back(file.path);
  }
  if (outcome) return outcome;
  std::error_code ignored;
  for (const Path& file : created) std::filesystem::remove(file, ignored);
  // This removes only empty folders.
  for (const FileContents& file : files) std::filesystem::remove(folder_of(file.path), ignored);
  std::filesystem::remove(path / kNodesFolder, ignored);
  return outcome;
}

std::string describe_new_folder(const Path& path, const Topology* topology, const Identity& authority) {
  std::string text = "Created credentials" + (topology == nullptr ? "" : " for cluster " + topology->name) +
                     " in " + path.string() + ":\n\n";
  text +=
      topology == nullptr
          ? "  nodes/shared/ Copy it to every node, and start distrikvd with --credentials FOLDER.\n"
          : "  nodes/NAME/   Copy each folder to its node, and start distrikvd with --credentials FOLDER.\n";
  text +=
      "  admin.json    For distrikv and the client libraries: --credentials FILE, or DISTRIKV_CREDENTIALS.\n";
  text += "  admin.token   The same admin's token, for HTTP: Authorization: Bearer TOKEN.\n";
  if (!authority.certificates.empty())
    text += "  ca.pem        For HTTP clients, as in curl --cacert. It is the only one that is not secret.\n";
  if (!authority.key.empty())
    text += "  ca.key        Signs certificates. Copy it to no node and no client.\n";
  return text + "\nKeep this folder: you need it to add nodes, renew certificates and rotate keys.";
}

}  // namespace

Result<std::string> create_credentials(const Path& path, const Topology* topology,
                                       const NewCredentials& wanted) {
  for (const char* name : {kCaFile, kCaKeyFile, kAdminTokenFile, kAdminCredentialsFile, kNodesFolder}) {
    if (is_present(path / name))
      return file_error(path / name, "it already exists, and nothing was changed. Choose another folder");
  }
  const auto folders = hosts_to_certify(topology, wanted);
  if (!folders) return folders.error();
  const Result<std::string> token = wanted.token_file.empty() ? new_token() : read_token(wanted.token_file);
  if (!token) return token.error();
  const auto authority = first_authority(wanted);
  if (!authority) return authority.error();
  const SharedFiles shared{authority->certificates, format_first_admin(*token), {new_key()}};
  const ClientCredentials admin{*token, {}, shared.ca, public_keys_of(shared.keys)};
  std::vector<FileContents> files{{path / kAdminTokenFile, *token + '\n'},
                                  {path / kAdminCredentialsFile, format_client_credentials(admin)}};
  if (!shared.ca.empty()) files.push_back({path / kCaFile, shared.ca});
  if (!authority->key.empty()) files.push_back({path / kCaKeyFile, authority->key});
  const CertificateSource& source = wanted.certificates;
  for (const auto& [node, hosts] : *folders) {
    const auto identity = source.own_folder.empty() ? issue_certificate(*authority, node, hosts, source.days)
                                                    : read_own_identity(source.own_folder, node, shared.ca);
    if (!identity) return identity.error();
    warn_unless_covered(*identity, node, hosts.front());
    for (FileContents& file : node_files(path / kNodesFolder / node, *identity, shared))
      files.push_back(std::move(file));
  }
  if (const auto created = create_all(path, files); !created) return created.error();
  return describe_new_folder(path, topology, *authority);
}

Result<std::string> issue_node(const CredentialsFolder& folder, const std::string& node,
                               const std::vector<std::string>& more_hosts, const CertificateSource& source) {
  if (!is_name(node))
    return Error{Errc::bad_request,
                 "a node name must have 1 to 63 characters of a-z, 0-9 and -, and not start with -"};
  std::vector<std::string> hosts = folder.hosts_of_node(node);
  if (auto added = add_typed_hosts(hosts, more_hosts); !added) return added.error();
  const auto identity = folder.certificate_for(node, hosts, source);
  if (!identity) return identity.error();
  for (const std::string& host : hosts) warn_unless_covered(*identity, node, host);

  const Path path = folder.node_folder(node);
  const std::string subject = node + " (" + list(hosts_of(identity->certificates)) + ")";
  if (is_present(path / kNodeKeyFile)) {
    if (const auto written = replace_files(identity_files(path, *identity)); !written) return written.error();
    return "Renewed the certificate of " + subject + ".\nCopy cert.pem and key.pem from " + path.string() +
           (node == pem::kSharedName ? " to every node that uses them" : " to the node") +
           ". It needs no restart.";
  }
  const auto first_admin =
      read_credentials_file(folder.node_folder(folder.nodes().front()) / kFirstAdminFile);
  if (!first_admin) return first_admin.error();
  Result<void> written = create_private_folder(path);
  if (written)
    written = replace_files(node_files(path, *identity, {folder.ca(), *first_admin, folder.node_keys()}));
  if (!written) return written.error();
  return "Created credentials for " + subject + ".\nCopy the folder " + path.string() +
         " to the node, and start distrikvd with --credentials FOLDER.";
}

}  // namespace dkv::cli
