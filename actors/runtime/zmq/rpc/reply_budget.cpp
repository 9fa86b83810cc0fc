#include "actors/runtime/zmq/rpc/reply_budget.hpp"

#include <algorithm>

#include "actors/runtime/zmq/rpc/return_address.hpp"

namespace dkv::runtime {

namespace {

/// Per connection: about four replies of the maximum size.
constexpr std::size_t kMaxConnectionBytes = std::size_t{64} << 20;
/// Above the total, each connection still gets a fair share, so stalled clients cannot block the others.
constexpr std::size_t kFairShareBytes = std::size_t{1} << 20;
/// Extra room for small replies, such as the errors that replace large ones.
constexpr std::size_t kSmallReplyBytes = 1'024;
constexpr std::size_t kSmallReplyReserveBytes = std::size_t{16} << 20;
constexpr std::size_t kMinPruneSize = 256;

/// The memory that the envelope takes in libzmq's queue.
std::size_t envelope_bytes(std::string_view address) {
  pop_address_part(address);
  std::size_t bytes = 0;
  while (!address.empty()) bytes += sizeof(zmq::message_t) + pop_address_part(address).size();
  return bytes;
}

}  // namespace

std::optional<zmq::message_t> ReplyBudget::admit(std::string_view address, std::string reply,
                                                 SenderId sender) {
  const std::size_t overhead = envelope_bytes(address);
  const std::size_t size = reply.size() + overhead;
  if (size < kMinCountedBytes) return copied_message(reply);
  const auto& unread = unread_by(routing_id_of(address));
  const std::size_t share = fits_queue(*total_, size) ? kMaxConnectionBytes : kFairShareBytes;
  const std::size_t reserve = reply.size() < kSmallReplyBytes ? kSmallReplyReserveBytes : 0;
  if (unread->used() + size > share + reserve) {
    total_->note_refusal();
    return std::nullopt;
  }
  // Naming the holder takes a lock, which a client that keeps up need not pay for.
  const SenderId holder = unread->used() + size > kFairShareBytes / 2 ? sender : 0;
  return counted_message(std::move(reply), Reservation(total_, holder, size), Reservation(unread, 0, size));
}

const BudgetPtr& ReplyBudget::unread_by(std::string_view routing_id) {
  if (const auto known = connections_.find(routing_id); known != connections_.end()) return known->second;
  if (connections_.size() >= prune_at_) {
    std::erase_if(connections_, [](const auto& one) { return one.second->used() == 0; });
    prune_at_ = std::max(kMinPruneSize, 2 * connections_.size());
  }
  return connections_.emplace(routing_id, make_budget()).first->second;
}

}  // namespace dkv::runtime
