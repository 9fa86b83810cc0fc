#include "gateway/server/http/server/call_stream/lanes.hpp"

#include <algorithm>

#include "gateway/server/http/server/call_stream/reply_writer.hpp"

namespace dkv::http {

namespace {
/// So many lanes must be stuck before they fill the budget for forwarded calls.
constexpr std::uint64_t kLanesPerBudget = 8;
/// About 1,000 small calls: a quarter of what a client keeps open.
constexpr std::uint64_t kMaxLaneBytes = std::uint64_t{7} << 18;
/// A healthy shard runs thousands of calls in this time.
constexpr std::chrono::seconds kLanePatience{1};
constexpr std::size_t kKeptLanes = 256;
}  // namespace

Lanes::Lanes(const Gate& gate, ShardNames& names, std::uint64_t forwarding_bytes)
    : gate_(gate),
      names_(names),
      share_bytes_(std::clamp<std::uint64_t>(forwarding_bytes / kLanesPerBudget, 1, kMaxLaneBytes)) {}

Lane& Lanes::find(const Name& name) {
  if (const auto found = lanes_.find(name); found != lanes_.end()) return found->second;
  if (lanes_.size() >= prune_at_) {
    std::erase_if(
        lanes_, [](const auto& one) { return one.second.running_bytes == 0 && one.second.waiting.empty(); });
    prune_at_ = 2 * lanes_.size() + kKeptLanes;
  }
  return lanes_[name];
}

Lanes::Name Lanes::name_of(const StreamCall& call, const rpc::Request& request) const {
  Name name{
      .sender = call.exchange.sender, .writes = call.exchange.has_writes(), .is_atomic = request.atomic};
  name.needs_one_copy = name.writes ? request.ack == AckMode::local : request.read == ReadMode::replica;
  for (const Operation& operation : request.operations)
    name.shards |= std::uint64_t{1} << (names_.id_of(operation.key).value % 64);
  return name;
}

Lanes::Entry Lanes::enter(StreamCall& call, const rpc::Request& request, Clock::time_point now) {
  const SenderId sender = call.exchange.sender;
  const Price price = price_of(request.operations);
  call.price = price.waiting + price.running;
  Lane& lane = find(name_of(call, request));
  call.lane = &lane;
  if (lane.waiting.empty() && has_capacity(lane)) {
    lane.running_bytes += call.price;
    return Entry::runs;
  }
  if (lane.is_stuck ||
      !reserve_part(gate_, lane.waiting_memory, sender, lane.waiting_memory.amount() + call.price))
    return Entry::refused;
  if (lane.waiting.empty()) queues_.push_back(&lane);
  lane.waiting.push_back(&call);
  call.queued_at = now;
  return Entry::waits;
}

void Lanes::leave(StreamCall& call, bool is_served) {
  call.lane->running_bytes -= call.price;
  if (is_served || call.lane->running_bytes == 0) call.lane->is_stuck = false;
}

std::vector<Lanes::Released> Lanes::release(Clock::time_point now, bool ends) {
  std::vector<Released> released;
  for (Lane* lane : queues_) {
    for (; !lane->waiting.empty(); lane->waiting.pop_front()) {
      StreamCall& call = *lane->waiting.front();
      const bool is_wanted = !ends && !call.exchange.is_abandoned();
      const bool runs = is_wanted && has_capacity(*lane);
      if (is_wanted && !runs) {
        if (now < call.queued_at + kLanePatience) break;
        lane->is_stuck = true;
      }
      if (runs) lane->running_bytes += call.price;
      lane->waiting_memory.remove(call.price);
      released.push_back({&call, runs});
    }
  }
  std::erase_if(queues_, [](const Lane* lane) { return lane->waiting.empty(); });
  return released;
}

}  // namespace dkv::http
