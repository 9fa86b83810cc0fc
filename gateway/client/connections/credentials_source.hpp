// A client's credentials. They are read again after a failed login, so that a long-lived client follows
// rotations of its token, the node keys and the CA. One thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "topology/access/credentials.hpp"

namespace dkv::client {

class CredentialsSource {
 public:
  /// No credentials.
  CredentialsSource() = default;
  /// The arguments are those of ClientOptions.
  CredentialsSource(const std::optional<std::string>& path, bool allow_open);

  bool is_configured() const { return !path_.empty(); }
  /// For messages.
  std::string path() const { return printable_path(path_); }
  /// Null if none are configured, or if the file has never been readable.
  const ClientCredentials* get() const { return credentials_ ? &*credentials_ : nullptr; }
  /// Whether a port that is not secured may be used.
  bool allows_open() const { return !is_configured() || (credentials_ && credentials_->allow_open); }
  /// Why the last read failed. Empty if it succeeded.
  const std::string& problem() const { return problem_; }
  /// Changes when get() does.
  std::uint64_t generation() const { return generation_; }

  /// Keeps the old credentials if the file is unreadable: somebody may be replacing it.
  void reload();

  /// Why a node's port cannot be used, for errors of the kind unauthenticated.
  std::string why_secure_port_fails(const std::string& endpoint) const;
  std::string why_open_port_fails(const std::string& endpoint) const;
  std::string why_login_fails(const std::string& endpoint) const;

 private:
  std::string with_problem(const std::string& text) const;

  std::string path_;
  bool allow_open_ = false;
  std::optional<ClientCredentials> credentials_;
  std::string problem_;
  std::uint64_t generation_ = 0;
};

}  // namespace dkv::client
