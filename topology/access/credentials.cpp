#include "topology/access/credentials.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sstream>

#include "topology/access/pem.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMaxCredentialsBytes = std::size_t{1} << 20;

Error invalid_file(const std::string& path, const std::string& why) {
  return {Errc::bad_request, "credentials: " + path + ": " + why};
}

std::string file_in(const std::string& folder, const char* name) {
  return (std::filesystem::path(folder) / name).string();
}

Result<std::string> read_secret_file(const std::string& path) {
  namespace fs = std::filesystem;
  auto text = read_credentials_file(path);
  std::error_code ignored;
  if (text && (fs::status(path, ignored).permissions() & fs::perms::others_read) != fs::perms::none)
    return invalid_file(path, "every user of this machine can read it. Run: chmod 600 " + path);
  return text;
}

std::vector<std::string> words_of(const std::string& text) {
  std::istringstream stream(text);
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

std::int64_t expiry_of(const pem::Certificate& certificate) {
  std::tm time{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate.get()), &time) == 1 ? ::timegm(&time) : 0;
}

/// A node does not need the CA, so a missing file is no error.
std::string optional_ca(const std::string& folder) {
  const auto text = read_credentials_file(file_in(folder, kCaFile));
  return text ? *text : std::string();
}

Result<void> read_certificate(const std::string& folder, NodeCredentials& credentials) {
  const std::string certificate_path = file_in(folder, kCertificateFile);
  const std::string key_path = file_in(folder, kPrivateKeyFile);
  auto certificate_pem = read_credentials_file(certificate_path);
  if (!certificate_pem) return certificate_pem.error();
  auto key_pem = read_secret_file(key_path);
  if (!key_pem) return key_pem.error();
  if (const auto intact = pem::check_certificates(*certificate_pem); !intact)
    return invalid_file(certificate_path, intact.error().message);
  const auto chain = pem::certificates(*certificate_pem);
  const auto key = pem::private_key(*key_pem);
  if (!key) return invalid_file(key_path, key.error().message);
  const bool matches = X509_check_private_key(chain.front().get(), key->get()) == 1;
  ERR_clear_error();
  if (!matches) return invalid_file(key_path, "it is not the key of the first certificate in cert.pem");

  std::int64_t expires = INT64_MAX;
  for (const pem::Certificate& one : chain) expires = std::min(expires, expiry_of(one));
  for (const pem::Certificate& ca : pem::certificates(optional_ca(folder))) {
    if (X509_check_issued(ca.get(), chain.back().get()) == X509_V_OK)
      expires = std::min(expires, expiry_of(ca));
  }
  ERR_clear_error();
  credentials.certificate_pem = std::move(*certificate_pem);
  credentials.private_key_pem = std::move(*key_pem);
  credentials.certificate_expires = expires;
  return {};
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

Result<std::string> read_credentials_file(const std::string& path) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "re"), std::fclose);
  if (!file) return invalid_file(path, std::strerror(errno));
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

Result<NodeCredentials> read_node_credentials(const std::string& folder) {
  if (holds_all_nodes(folder)) return invalid_file(folder, "a node needs its own subfolder, nodes/NAME");
  NodeCredentials credentials;
  auto keys = read_node_keys(file_in(folder, kNodeKeyFile));
  if (!keys) return keys.error();
  credentials.keys = std::move(*keys);
  auto admin = read_first_admin(file_in(folder, kFirstAdminFile));
  if (!admin) return admin.error();
  credentials.first_admin = std::move(*admin);
  if (auto read = read_certificate(folder, credentials); !read) return read.error();
  return credentials;
}

bool certifies_host(const std::string& chain_pem, const std::string& host) {
  const auto chain = pem::certificates(chain_pem);
  const bool certifies =
      !chain.empty() && (X509_check_ip_asc(chain.front().get(), host.c_str(), 0) == 1 ||
                         X509_check_host(chain.front().get(), host.data(), host.size(), 0, nullptr) == 1);
  ERR_clear_error();
  return certifies;
}

bool is_issued_by(const std::string& chain_pem, const std::string& ca_pem) {
  const auto chain = pem::certificates(chain_pem);
  const auto free_list = [](STACK_OF(X509) * list) { sk_X509_free(list); };
  const std::unique_ptr<STACK_OF(X509), decltype(free_list)> untrusted(sk_X509_new_null(), free_list);
  const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> trusted(X509_STORE_new(), X509_STORE_free);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  if (chain.empty() || !untrusted || !trusted || !check) return false;
  for (const pem::Certificate& one : chain) sk_X509_push(untrusted.get(), one.get());
  for (const pem::Certificate& ca : pem::certificates(ca_pem)) X509_STORE_add_cert(trusted.get(), ca.get());
  X509_STORE_set_flags(trusted.get(), X509_V_FLAG_NO_CHECK_TIME | X509_V_FLAG_PARTIAL_CHAIN);
  const bool is_issued =
      X509_STORE_CTX_init(check.get(), trusted.get(), chain.front().get(), untrusted.get()) == 1 &&
      X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return is_issued;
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
  if (!credentials.ca_pem.empty()) fields["ca"] = credentials.ca_pem;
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
