// Limits the memory of rpc replies that clients have not read, per connection and in total.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "actors/runtime/zmq/socket/counted_message.hpp"

namespace dkv::runtime {

class ReplyBudget {
 public:
  /// Several budgets may share `total`.
  ReplyBudget(std::shared_ptr<QueuedBytes> total, std::size_t max_total_bytes)
      : max_total_bytes_(max_total_bytes), total_(std::move(total)) {}

  /// The message for `reply`, charged to the connection of the return address until libzmq releases it.
  /// Returns nothing if the connection has too many bytes unread.
  std::optional<zmq::message_t> admit(std::string_view address, std::string reply);

 private:
  const std::shared_ptr<QueuedBytes>& unread_by(std::string_view routing_id);

  std::size_t max_total_bytes_;
  std::shared_ptr<QueuedBytes> total_;
  std::map<std::string, std::shared_ptr<QueuedBytes>, std::less<>> connections_;
  std::size_t prune_at_ = 0;  // the size at which connections without unread replies are removed
};

}  // namespace dkv::runtime
