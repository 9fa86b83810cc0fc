#include "topology/access/credentials.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <sstream>

#include "topology/access/pem.hpp"
#include "topology/access/tls.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMaxCredentialsBytes = std::size_t{1} << 20;
/// Less than the shortest token, whose first characters may happen to name a folder.
constexpr std::size_t kMaxShownMissingBytes = 24;

Error invalid_file(const std::string& path, const std::string& why) {
  return {Errc::bad_request, "credentials: " + printable_path(path) + ": " + why};
}

std::string file_in(const std::string& folder, const char* name) {
  return (std::filesystem::path(folder) / name).string();
}

/// The kubelet makes each file of a Secret a link into ..data, on a read-only volume where chmod fails.
bool is_in_kubernetes_volume(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_symlink(std::filesystem::path(path).parent_path() / "..data", ignored);
}

constexpr const char* kSecretVolumeAdvice =
    "Set defaultMode: 0440 on the Secret's volume, and fsGroup in the pod's securityContext";

Result<std::string> read_secret_file(const std::string& path) {
  namespace fs = std::filesystem;
  auto text = read_credentials_file(path);
  std::error_code ignored;
  if (text && (fs::status(path, ignored).permissions() & fs::perms::others_read) != fs::perms::none)
    return invalid_file(path,
                        "every user of this machine can read it. " +
                            (is_in_kubernetes_volume(path) ? kSecretVolumeAdvice : "Run: chmod 600 " + path));
  return text;
}

std::vector<std::string> words_of(const std::string& text) {
  std::istringstream stream(text);
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

/// A node does not need the CA, so a missing file is no error.
std::string optional_ca(const std::string& folder) {
  const auto text = read_credentials_file(file_in(folder, kCaFile));
  return text ? pem::only_certificates(*text) : std::string();
}

Result<User> read_first_admin(const std::string& path) {
  const auto text = read_credentials_file(path);
  if (!text) return text.error();
  const auto words = words_of(*text);
  if (words.size() != 2 || from_hex(words[0]).size() != kTokenHashBytes || !is_curve_key(words[1]))
    return invalid_file(path, "expected a token hash and a public key, as distrikv credentials writes them");
  return User{kFirstAdminName, UserRole::admin, {}, from_hex(words[0]), words[1]};
}

/// Whether it is the folder that `distrikv credentials new` makes.
bool holds_all_nodes(const std::string& folder) {
  std::error_code ignored;
  return std::filesystem::is_directory(file_in(folder, "nodes"), ignored);
}

Result<ClientCredentials> read_node_as_client(const std::string& folder) {
  if (holds_all_nodes(folder))
    return invalid_file(folder, "name a credentials file in it, such as admin.json");
  const auto keys = read_node_keys(file_in(folder, kNodeKeyFile));
  if (!keys) return keys.error();
  ClientCredentials credentials{"", keys->front(), optional_ca(folder)};
  for (const KeyPair& key : *keys) credentials.server_keys.push_back(key.public_key);
  return credentials;
}

/// The parser's own message would quote the text, and so the token.
Result<nlohmann::json::object_t> parse_credentials_json(const std::string& text) {
  std::string problem = "expected a credentials file in JSON and UTF-8, such as admin.json";
  try {
    auto fields = nlohmann::json::parse(text);
    if (fields.is_object()) return std::move(fields.get_ref<nlohmann::json::object_t&>());
  } catch (const nlohmann::json::parse_error& error) {
    const std::string_view before = std::string_view(text).substr(0, error.byte - 1);
    problem += ". Line " + std::to_string(std::count(before.begin(), before.end(), '\n') + 1) +
               " has a syntax error; JSON allows no comments or trailing commas";
  } catch (const nlohmann::json::out_of_range&) {
    problem += ". A number is too large";
  }
  return Error{Errc::bad_request, problem};
}

Result<void> read_field(const std::string& name, const nlohmann::json& value, ClientCredentials& into) {
  const auto is_key = [](const nlohmann::json& key) {
    return key.is_string() && is_curve_key(key.get<std::string>());
  };
  if (name == "token" && value.is_string()) {
    into.token = value.get<std::string>();
  } else if (name == "ca" && value.is_string()) {
    into.ca_pem = value.get<std::string>();
  } else if (name == "allow_open" && value.is_boolean()) {
    into.allow_open = value.get<bool>();
  } else if (name == "server_keys" && value.is_array() && std::all_of(value.begin(), value.end(), is_key)) {
    into.server_keys = value.get<std::vector<std::string>>();
  } else {
    const bool is_known = name == "token" || name == "ca" || name == "allow_open" || name == "server_keys";
    return Error{Errc::bad_request, is_known ? "the field \"" + name + "\" has an invalid value"
                                             : "the only fields are token, ca, server_keys and allow_open"};
  }
  return {};
}

}  // namespace

std::string printable_path(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return path;
  std::size_t known = 0;  // the length of the folders that exist
  for (std::size_t slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1)) {
    if (!std::filesystem::exists(path.substr(0, slash + 1), ignored)) break;
    known = slash + 1;
  }
  const bool is_file_name = (path.ends_with(".json") || path.ends_with(".pem") || path.ends_with(".token")) &&
                            path.find_first_of("{\n") == std::string::npos;
  if (is_file_name || path.size() - known <= kMaxShownMissingBytes) return path;
  return path.substr(0, known) + "(hidden: expected a path, but this may be a secret)";
}

Result<std::string> read_credentials_file(const std::string& path) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "re"), std::fclose);
  if (!file) {
    const int code = errno;
    const bool has_advice = code == EACCES && is_in_kubernetes_volume(path);
    return invalid_file(path,
                        std::strerror(code) + (has_advice ? std::string(". ") + kSecretVolumeAdvice : ""));
  }
  std::string text;
  char block[4096];
  while (const std::size_t size = std::fread(block, 1, sizeof block, file.get())) {
    text.append(block, size);
    if (text.size() > kMaxCredentialsBytes) return invalid_file(path, "it is larger than 1 MiB");
  }
  if (std::ferror(file.get()) != 0) return invalid_file(path, std::strerror(errno));
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return invalid_file(path, "it is empty");
  if (text.find('\0') != std::string::npos)
    return invalid_file(path,
                        "it is UTF-16 or binary; save text as UTF-8, and convert DER or PKCS #12 to PEM");
  // OpenSSL does not take a lone CR for the end of a line.
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\r' && text[i + 1] != '\n') text[i] = '\n';
  }
  return text;
}

Result<std::vector<KeyPair>> read_node_keys(const std::string& path) {
  const auto text = read_secret_file(path);
  if (!text) return text.error();
  const auto words = words_of(*text);
  if (words.empty() || words.size() > kMaxNodeKeys)
    return invalid_file(path, "expected 1 to 4 keys, one per line");
  std::vector<KeyPair> keys;
  for (const std::string& word : words) {
    auto key = key_of_secret(word);
    if (!key) return invalid_file(path, key.error().message);
    keys.push_back(std::move(*key));
  }
  return keys;
}

Result<void> read_keys_of_node(const std::string& folder, NodeCredentials& into) {
  auto keys = read_node_keys(file_in(folder, kNodeKeyFile));
  if (!keys) return keys.error();
  auto admin = read_first_admin(file_in(folder, kFirstAdminFile));
  if (!admin) return admin.error();
  into.keys = std::move(*keys);
  into.first_admin = std::move(*admin);
  return {};
}

Result<void> read_certificate_of_node(const std::string& folder, NodeCredentials& into) {
  const std::string certificate_path = file_in(folder, kCertificateFile);
  const std::string key_path = file_in(folder, kPrivateKeyFile);
  const auto certificate_pem = read_credentials_file(certificate_path);
  if (!certificate_pem) return certificate_pem.error();
  const auto key_pem = read_secret_file(key_path);
  if (!key_pem) return key_pem.error();
  if (const auto intact = pem::check_certificates(*certificate_pem); !intact)
    return invalid_file(certificate_path, intact.error().message);
  auto identity = tls::identity_of(*certificate_pem, *key_pem);
  if (!identity) return invalid_file(key_path, identity.error().message);
  if (const auto usable = tls::server_context(*identity); !usable)
    return invalid_file(certificate_path, usable.error().message);
  into.certificate_pem = std::move(identity->certificates);
  into.private_key_pem = std::move(identity->key);
  into.ca_pem = optional_ca(folder);
  into.validity = tls::validity_of(into.certificate_pem, into.ca_pem, std::time(nullptr));
  return {};
}

Result<NodeCredentials> read_node_credentials(const std::string& folder) {
  std::error_code failure;
  if (!std::filesystem::is_directory(folder, failure))
    return invalid_file(folder, failure ? failure.message() : "expected a node's folder, not a file");
  if (holds_all_nodes(folder)) return invalid_file(folder, "a node needs its own subfolder, nodes/NAME");
  NodeCredentials credentials;
  if (auto read = read_keys_of_node(folder, credentials); !read) return read.error();
  if (auto read = read_certificate_of_node(folder, credentials); !read) return read.error();
  return credentials;
}

Result<ClientCredentials> read_client_credentials(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) return read_node_as_client(path);
  const auto text = read_credentials_file(path);
  if (!text) return text.error();
  const auto fields = parse_credentials_json(*text);
  if (!fields) return invalid_file(path, fields.error().message);
  ClientCredentials credentials;
  for (const auto& [name, value] : *fields) {
    if (auto read = read_field(name, value, credentials); !read)
      return invalid_file(path, read.error().message);
  }
  if (auto valid = check_token(credentials.token); !valid) return invalid_file(path, valid.error().message);
  if (credentials.server_keys.empty() || credentials.server_keys.size() > kMaxNodeKeys)
    return invalid_file(path, "server_keys must list 1 to 4 public node keys");
  credentials.key = key_of_token(credentials.token);
  return credentials;
}

std::string format_client_credentials(const ClientCredentials& credentials) {
  nlohmann::json fields{{"token", credentials.token}, {"server_keys", credentials.server_keys}};
  if (!credentials.ca_pem.empty()) fields["ca"] = pem::only_certificates(credentials.ca_pem);
  if (credentials.allow_open) fields["allow_open"] = true;
  return fields.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + '\n';
}

std::string format_first_admin(std::string_view token) {
  return to_hex(hash_token(token)) + '\n' + key_of_token(token).public_key + '\n';
}

std::string format_node_keys(const std::vector<KeyPair>& keys) {
  std::string text;
  for (const KeyPair& key : keys) text += key.secret_key + '\n';
  return text;
}

}  // namespace dkv
