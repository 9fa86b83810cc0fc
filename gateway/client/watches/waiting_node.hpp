// The node at which one wait_prefix() waits. Its HTTP port shares each read of the prefix among all who wait
// there. A thread stays with the last node that has answered, because that one is watching already.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/client/client.hpp"
#include "gateway/client/watches/http_requester.hpp"

namespace dkv::client {

class WaitingNode {
 public:
  WaitingNode(TopologyPtr topology, CredentialsSource credentials, std::string_view prefix);

  /// Waits for one slice of `time` while the prefix has the ETag `known`. Nothing: ask again.
  /// After an error, call move_on().
  Result<std::optional<PrefixResult>> ask(std::optional<Position> known, std::chrono::milliseconds time);
  /// Turns to the next node.
  void move_on(TopologyPtr topology);
  bool has_answered() const { return has_answered_; }

 private:
  TopologyPtr topology_;
  HttpRequester requester_;
  std::string target_;
  std::size_t turn_;
  bool is_checked_ = false;  // the node belongs to the cluster
  bool has_answered_ = false;
};

}  // namespace dkv::client
