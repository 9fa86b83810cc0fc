// A secure server before a FakeBackend, with a self-signed certificate.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "tests/gateway/server/http/fixture.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::testing {

/// The certificate is for `common_name`. The first admin's token is token_of("admin").
NodeCredentials test_credentials(const std::string& common_name = "delhi");

inline std::string token_of(const std::string& user) { return user + std::string(32, '0'); }
inline std::string bearer(const std::string& user) {
  return "Authorization: Bearer " + token_of(user) + "\r\n";
}

class SecureServerTest : public ServerTest {
 protected:
  SecureServerTest() { secure(SecurityMode::require); }

  /// Call it before the server starts.
  void secure(SecurityMode mode) {
    options.access = std::make_shared<AccessControl>(mode, test_credentials(),
                                                     [audit = audit_](bool, const std::string& line) {
                                                       const std::lock_guard lock(audit->mutex);
                                                       audit->text += line + '\n';
                                                     });
    set_user({"admin", UserRole::admin});
  }
  /// Adds or replaces it.
  void set_user(User user) {
    if (user.token_hash.empty()) set_token(user, token_of(user.name));
    std::erase_if(users, [&](const User& old) { return old.name == user.name; });
    users.push_back(std::move(user));
    options.access->set_users(users, true);
  }
  void remove_user(const std::string& name) {
    std::erase_if(users, [&](const User& old) { return old.name == name; });
    options.access->set_users(users, true);
  }

  RawClient connect_tls(int receive_buffer_bytes = 0) {
    RawClient client(server().port(), receive_buffer_bytes);
    EXPECT_TRUE(client.start_tls());
    return client;
  }
  /// Over TLS, on a connection of its own. Does not read the body of an event stream.
  Response https(std::string_view method, std::string_view target, std::string_view headers = "",
                 std::string_view body = "") {
    auto client = connect_tls();
    client.send(request(method, target, body, headers));
    return client.receive(method != "HEAD");
  }
  std::string audit_log() {
    const std::lock_guard lock(audit_->mutex);
    return audit_->text;
  }

  std::vector<User> users;

 private:
  struct Audit {
    std::mutex mutex;
    std::string text;
  };
  const std::shared_ptr<Audit> audit_ = std::make_shared<Audit>();  // the server outlives this class
};

}  // namespace dkv::testing
