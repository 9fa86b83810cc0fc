#include "gateway/client/connections/credentials_source.hpp"

#include <cstdlib>
#include <filesystem>

namespace dkv::client {

CredentialsSource::CredentialsSource(const std::optional<std::string>& path, bool allow_open)
    : allow_open_(allow_open) {
  const char* const from_environment = path ? nullptr : std::getenv(kCredentialsVariable);
  path_ = path.value_or(from_environment != nullptr ? from_environment : "");
  if (!is_configured()) return;
  // The program may change its working directory before the next read.
  std::error_code failed;
  if (const auto absolute = std::filesystem::absolute(path_, failed); !failed) path_ = absolute.string();
  reload();
}

void CredentialsSource::reload() {
  if (!is_configured()) return;
  auto read = read_client_credentials(path_);
  problem_ = read ? "" : read.error().message;
  if (!read) return;
  read->allow_open = read->allow_open || allow_open_;
  if (credentials_ == *read) return;
  credentials_ = std::move(*read);
  ++generation_;
}

std::string CredentialsSource::why_secure_port_fails(const std::string& endpoint) const {
  if (!is_configured())
    return endpoint +
           " requires credentials; set DISTRIKV_CREDENTIALS to the path of a credentials file, or pass them "
           "as an option";
  return with_problem("the server key of " + endpoint + " is not in " + path());
}

std::string CredentialsSource::why_open_port_fails(const std::string& endpoint) const {
  return with_problem(endpoint + " is not secured; connect without credentials, or set allow_open in " +
                      path());
}

std::string CredentialsSource::why_login_fails(const std::string& endpoint) const {
  if (!credentials_) return why_secure_port_fails(endpoint);
  const std::string secret = credentials_->token.empty() ? "node key" : "token";
  return with_problem(endpoint + " refused the " + secret + " in " + path() +
                      ": it is wrong, expired or revoked");
}

std::string CredentialsSource::with_problem(const std::string& text) const {
  return problem_.empty() ? text : text + " (" + problem_ + ")";
}

}  // namespace dkv::client
