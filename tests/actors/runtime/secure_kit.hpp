// What the tests of secured ports share: a world with access control, users, and clients with CURVE keys.
#pragma once

#include <algorithm>

#include "tests/actors/runtime/world_kit.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::test {

/// A user's name is also its token.
inline User user_named(const std::string& name, UserRole role, std::vector<Grant> grants = {}) {
  User user{name, role, std::move(grants)};
  set_token(user, name);
  return user;
}

inline NodeCredentials credentials_with(std::vector<KeyPair> keys) {
  return {std::move(keys), user_named("admin", UserRole::admin), {}, {}, {}, {0, 1'234, 1'234}};
}

/// For RawSocket.
inline std::function<void(zmq::socket_t&)> login(const KeyPair& server, const KeyPair& own) {
  return [=](zmq::socket_t& socket) {
    socket.set(zmq::sockopt::curve_serverkey, server.public_key);
    socket.set(zmq::sockopt::curve_publickey, own.public_key);
    socket.set(zmq::sockopt::curve_secretkey, own.secret_key);
  };
}

class SecureWorld {
 public:
  /// No mode: a node without credentials.
  SecureWorld(TopologyPtr topology, NodeId self, std::optional<SecurityMode> mode, std::vector<KeyPair> keys)
      : key(keys.front()),
        access(!mode ? nullptr
                     : std::make_shared<AccessControl>(
                           *mode, credentials_with(std::move(keys)),
                           [this](bool, const std::string& line) { audit.add(line); })),
        test(std::move(topology), self, 0ms, access) {}
  explicit SecureWorld(SecurityMode mode = SecurityMode::require)
      : SecureWorld(make_topology(), kSelf, mode, {new_key()}) {}

  RawSocket connect(zmq::socket_type type, const std::string& endpoint, const std::string& user) const {
    return {type, endpoint, 10'000, login(key, key_of_token(user))};
  }
  /// Each waits for a line that contains `part`.
  bool audits(const std::string& part) {
    return eventually([&] {
      const auto lines = audit.now();
      return std::any_of(lines.begin(), lines.end(),
                         [&](const std::string& line) { return line.find(part) != std::string::npos; });
    });
  }
  bool logs(const std::string& part) {
    return eventually([&] { return test.logged(part); });
  }

  KeyPair key;  // that it listens with
  Seen<std::string> audit;
  std::shared_ptr<AccessControl> access;
  TestWorld test;
};

}  // namespace dkv::test
