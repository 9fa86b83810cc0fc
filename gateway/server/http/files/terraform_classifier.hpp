// Finds out what Terraform's or OpenTofu's HTTP backend means by a request. Their users choose the methods
// and addresses, so a lock request can look like a write of the state.
#pragma once

#include <cstdint>

#include "gateway/server/http/protocol/head.hpp"

namespace dkv::http {

/// One for each connection, because a lock request does not name the state: only the read that follows does.
class TerraformClassifier {
 public:
  /// Call it for each request of the connection, in order. Before the body has arrived, the result only
  /// serves to choose the route.
  TerraformAction classify(const Request& request);

 private:
  /// An apply opens its own connection, may read the state, takes the lock, and reads the state. After any
  /// other request, the connection may be a proxy's, on which a lock and a read need not belong together.
  enum class Stage : std::uint8_t { before_lock, after_lock, other };

  Stage stage_ = Stage::before_lock;
};

}  // namespace dkv::http
