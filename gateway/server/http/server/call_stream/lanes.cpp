#include "gateway/server/http/server/call_stream/lanes.hpp"

#include <algorithm>
#include <bit>

#include "gateway/server/http/server/call_stream/reply_writer.hpp"

namespace dkv::http {

namespace {
/// So many lanes must be stuck before they fill the budget for forwarded calls.
constexpr std::uint64_t kLanesPerBudget = 8;
/// About 1,000 small calls: a quarter of what a client keeps open.
constexpr std::uint64_t kMaxLaneBytes = std::uint64_t{7} << 18;
/// With one share, a shard that commits in 100 ms would get only a few hundred large values a second.
constexpr std::size_t kBusyShares = kLanesPerBudget / 2;
/// Beyond their own, for all lanes together. Several busy shards may die at once, and their calls then stay.
constexpr std::size_t kExtraShares = kBusyShares - 1;
/// A healthy shard answers within this time.
constexpr std::chrono::seconds kLanePatience{1};
/// For a lane that is busy, or waits only for other lanes. HTTP repeats a refused batch for as long.
constexpr std::chrono::seconds kHealthyPatience{4};
constexpr std::size_t kKeptLanes = 256;
/// More than one, or a full lane for a dead shard and a healthy one would stop all batches for the latter.
constexpr std::size_t kWideSharesPerShard = 2;
/// One node's failure may stop several shards.
constexpr std::size_t kWideShares = kLanesPerBudget / 2;
}  // namespace

Lanes::Lanes(const Gate& gate, ShardNames& names, std::uint64_t forwarding_bytes)
    : gate_(gate),
      names_(names),
      share_bytes_(std::clamp<std::uint64_t>(forwarding_bytes / kLanesPerBudget, 1, kMaxLaneBytes)),
      max_extra_bytes_(forwarding_bytes / kLanesPerBudget * kExtraShares) {}

std::size_t Lanes::extra_bytes_of(const Lane& lane) const {
  return lane.wide == nullptr && lane.running_bytes > share_bytes_ ? lane.running_bytes - share_bytes_ : 0;
}

void Lanes::change_running(Lane& lane, const auto& change) {
  extra_bytes_ -= extra_bytes_of(lane);
  change(lane.running_bytes);
  extra_bytes_ += extra_bytes_of(lane);
  if (lane.wide == nullptr) return;
  change(lane.wide->running_bytes);
  for (std::uint64_t rest = lane.shards; rest != 0; rest &= rest - 1)
    change(lane.wide->running_bytes_by_shard[static_cast<std::size_t>(std::countr_zero(rest))]);
}

void Lanes::add_running(Lane& lane, std::size_t bytes) {
  change_running(lane, [bytes](auto& sum) { sum += bytes; });
}

Lane& Lanes::find(const Name& name) {
  if (const auto found = lanes_.find(name); found != lanes_.end()) return found->second;
  if (lanes_.size() >= prune_at_) {
    std::erase_if(
        lanes_, [](const auto& one) { return one.second.running_bytes == 0 && one.second.waiting.empty(); });
    std::erase_if(wide_,
                  [](const auto& one) { return one.second.running_bytes + one.second.waiting_bytes == 0; });
    prune_at_ = 2 * lanes_.size() + kKeptLanes;
  }
  Lane& lane = lanes_[name];
  Name kind = name;
  lane.shards = std::exchange(kind.shards, 0);
  if (!std::has_single_bit(lane.shards)) lane.wide = &wide_[kind];
  return lane;
}

bool Lanes::has_capacity(const Lane& lane, Clock::time_point now) const {
  const bool may_run_extra = now < lane.busy_until && extra_bytes_ < max_extra_bytes_;
  if (lane.running_bytes >= (may_run_extra ? kBusyShares : 1) * share_bytes_) return false;
  if (lane.wide == nullptr) return true;
  for (std::uint64_t rest = lane.shards; rest != 0; rest &= rest - 1) {
    const auto shard = static_cast<std::size_t>(std::countr_zero(rest));
    if (lane.wide->running_bytes_by_shard[shard] >= kWideSharesPerShard * share_bytes_) return false;
  }
  return lane.wide->running_bytes < kWideShares * share_bytes_;
}

bool Lanes::reserve_waiting(Lane& lane, const StreamCall& call) const {
  if (lane.wide != nullptr && lane.wide->waiting_bytes >= gate_.budget()->limit() / 4 * 3) {
    gate_.budget()->note_refusal();
    return false;
  }
  const std::size_t bytes = lane.waiting_memory.amount() + call.waiting_price;
  if (!reserve_part(gate_, lane.waiting_memory, call.exchange.sender, bytes)) return false;
  if (lane.wide != nullptr) lane.wide->waiting_bytes += call.waiting_price;
  return true;
}

Lanes::Name Lanes::name_of(const StreamCall& call, const rpc::Request& request) const {
  Name name{
      .sender = call.exchange.sender, .writes = call.exchange.has_writes(), .is_atomic = request.atomic};
  name.needs_one_copy = name.writes ? request.ack == AckMode::local : request.read == ReadMode::replica;
  for (const Operation& operation : request.operations)
    name.shards |= std::uint64_t{1} << (names_.id_of(operation.key).value % 64);
  return name;
}

Lanes::Entry Lanes::enter(StreamCall& call, const rpc::Request& request, bool may_wait,
                          Clock::time_point now) {
  const Price price = price_of(request.operations);
  call.price = price.waiting + price.running;
  call.waiting_price = call.price - 2 * price.payload;  // it has only one copy so far
  Lane& lane = find(name_of(call, request));
  call.lane = &lane;
  if (lane.waiting.empty() && has_capacity(lane, now)) {
    add_running(lane, call.price);
    return Entry::runs;
  }
  if (!may_wait || lane.is_stuck || !reserve_waiting(lane, call)) return Entry::refused;
  if (lane.waiting.empty()) queues_.push_back(&lane);
  lane.waiting.push_back(&call);
  call.queued_at = now;
  return Entry::waits;
}

void Lanes::leave(StreamCall& call, bool is_served, Clock::time_point now) {
  Lane& lane = *call.lane;
  if (is_served && lane.wide == nullptr && lane.running_bytes >= share_bytes_)
    lane.busy_until = now + kLanePatience;
  change_running(lane, [&call](auto& sum) { sum -= call.price; });
  if (is_served || lane.running_bytes == 0) lane.is_stuck = false;
}

std::vector<Lanes::Released> Lanes::release(Clock::time_point now, bool ends) {
  std::vector<Released> released;
  for (Lane* lane : queues_) {
    for (; !lane->waiting.empty(); lane->waiting.pop_front()) {
      StreamCall& call = *lane->waiting.front();
      const bool is_wanted = !ends && !call.exchange.is_abandoned();
      const bool runs = is_wanted && has_capacity(*lane, now);
      if (is_wanted && !runs) {
        const bool is_silent = lane->running_bytes >= share_bytes_ && now >= lane->busy_until;
        if (now < call.queued_at + (is_silent ? kLanePatience : kHealthyPatience)) break;
        lane->is_stuck = is_silent;
      }
      if (runs) add_running(*lane, call.price);
      if (lane->wide != nullptr) lane->wide->waiting_bytes -= call.waiting_price;
      lane->waiting_memory.remove(call.waiting_price);
      released.push_back({&call, runs});
    }
  }
  std::erase_if(queues_, [](const Lane* lane) { return lane->waiting.empty(); });
  return released;
}

}  // namespace dkv::http
