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
  explicit ReplyBudget(BudgetPtr total) : total_(std::move(total)) {}

  /// The message for `reply`, charged to the connection of the return address until libzmq releases it.
  /// Returns nothing if the connection has too many bytes unread.
  std::optional<zmq::message_t> admit(std::string_view address, std::string reply, SenderId sender);

 private:
  const BudgetPtr& unread_by(std::string_view routing_id);

  BudgetPtr total_;
  std::map<std::string, BudgetPtr, std::less<>> connections_;
  std::size_t prune_at_ = 0;  // the size at which connections without unread replies are removed
};

}  // namespace dkv::runtime
