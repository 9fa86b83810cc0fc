#include "gateway/server/coordinator/forwarding.hpp"

#include <algorithm>

#include "messages/compat_requests.hpp"
#include "messages/retry.hpp"

namespace dkv {

namespace {

constexpr std::uint8_t kMaxPauseDoublings = 6;
/// The client cuts larger batches into requests, off the submitter's thread.
constexpr std::size_t kMaxLocalOperations = 1024;
constexpr std::size_t kMaxLocalPayloadBytes = std::size_t{1} << 20;

}  // namespace

Forwarding::Next Forwarding::after(Kind kind, const rpc::Reply& reply, bool is_abandoned) const {
  const Errc code = first_code_of(reply);
  const bool is_whole = std::holds_alternative<Error>(reply.body);
  // From the router, both mean that it has executed nothing: the primary is elsewhere, changing or starting.
  if (code == Errc::unavailable || (code == Errc::moved && !is_whole)) {
    if (!is_at_router() || (kind != Kind::key && kind != Kind::queue_step)) return Next::finish;
    return is_abandoned ? Next::drop : Next::forward;
  }
  if (code != Errc::overloaded || is_abandoned) return Next::finish;
  if (kind == Kind::key || kind == Kind::key_or_redirect) return Next::repeat;
  if (!is_whole) return Next::finish;  // the client has tried it, and a part of a batch may have run
  if (kind == Kind::batch) return Next::repeat;
  return kind == Kind::waiting_key ? Next::wait_again : Next::finish;
}

std::chrono::milliseconds Forwarding::next_pause() {
  const std::chrono::milliseconds pause{1 << pauses_};
  if (pauses_ < kMaxPauseDoublings) ++pauses_;
  return pause;
}

void DirectAttempts::learn(const Topology& topology, NodeId self) {
  std::vector<ShardId> shards;
  for (const ShardInfo& shard : topology.shards) {
    if (shard.primary == self) shards.push_back(shard.id);
  }
  std::ranges::sort(shards);
  bool is_all_local = true;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    const auto found = std::ranges::lower_bound(shards, topology.slots[slot]);
    const bool is_local = found != shards.end() && *found == topology.slots[slot];
    local_shards_[slot].store(is_local ? static_cast<std::uint32_t>(found - shards.begin()) + 1 : 0,
                              std::memory_order_relaxed);
    is_all_local = is_all_local && is_local;
  }
  is_all_local_ = is_all_local;
}

/// The client keeps what needs its state from the start: order guards, sessions and waits, and whatever
/// cancel() must find. It also spreads replica reads, and asks several nodes at once.
bool DirectAttempts::allows(const ClusterRequest& asked, std::size_t payload) const {
  const rpc::Request& request = asked.call->request;
  const bool is_resent_in_parts = request.client_id != 0 && !request.atomic && request.operations.size() > 1;
  const bool needs_guards = is_resent_in_parts && !asked.fixed_order;
  if (needs_guards || asked.is_for_waits || request.session || request.wait ||
      request.read != ReadMode::linearizable || request.operations.size() > kMaxLocalOperations ||
      payload > kMaxLocalPayloadBytes)
    return false;
  const auto all = [&](const auto& holds) {
    return std::ranges::all_of(request.operations, [&](const Operation& operation) {
      return !is_on_lease(operation.code) && holds(operation);
    });
  };
  const auto shard_of = [this](const Operation& one) { return local_shards_[slot_of(one.key).value].load(); };
  // The router answers when its slowest shard has. A resend would repeat the reads of the others, after their
  // writes.
  if (is_resent_in_parts) {
    const std::uint32_t first = shard_of(request.operations.front());
    return first != 0 && all([&](const Operation& one) { return shard_of(one) == first; });
  }
  const bool is_all_local = is_all_local_;
  return all([&](const Operation& one) { return is_all_local || shard_of(one) != 0; });
}

bool DirectAttempts::needs_client(const rpc::Request& request, std::span<const OperationResult> results) {
  // Other values may have crowded out one that is too large.
  const auto is_open = [&](const OperationResult& result) {
    return judge(result.code, Repeatable::yes) == Verdict::send_again ||
           (result.code == Errc::too_large && !is_plain(request));
  };
  return std::ranges::any_of(results, is_open) || compat::without_types(request, results);
}

}  // namespace dkv
