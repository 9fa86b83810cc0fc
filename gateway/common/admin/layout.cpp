#include "gateway/common/admin/layout.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "gateway/common/admin/layout_warnings.hpp"
#include "messages/compat.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/zones.hpp"

namespace dkv::admin {

namespace {

/// A new shard takes slots from every shard with its kind of store. Without named nodes it gets enough
/// copies.
Result<void> check_copies_of_new_shard(const Topology& topology, const rpc::Control& command) {
  const std::size_t copies = command.names.size();
  // The node refuses fewer than min_in_sync, and no option overrides that.
  if (command.action != rpc::ControlAction::add_shard || copies == 0 || copies < topology.min_in_sync ||
      topology.find_shard(command.shard) != nullptr)
    return {};
  const bool is_volatile = compat::store_name(command) == name_of(StoreKind::memory);
  std::size_t most = 0;
  for (const ShardInfo& shard : topology.shards) {
    if ((shard.store == StoreKind::memory) == is_volatile)
      most = std::max(most, staying_copies(topology, shard).size());
  }
  if (copies >= most) return {};
  return Error{Errc::bad_request,
               "the new shard would have " + counted_copies(copies) + ", but keys that move to it have " +
                   std::to_string(most) + " now. Name " + std::to_string(most) +
                   " nodes, or let the cluster choose them. To accept fewer copies, add --fewer-copies "
                   "(over HTTP, fewer-copies=true)"};
}

}  // namespace

Result<Outcome> change_layout(LayoutChannel& channel, const rpc::Control& command, bool allows_fewer_copies) {
  std::optional<Outcome> outcome;  // judged by the topology before the first attempt
  std::uint64_t first_version = 0;
  const auto attempt = [&](const rpc::Control& sent) -> Result<std::string> {
    if (!outcome) {
      const auto topology = channel.topology(sent);
      if (!topology) return topology.error();
      if (!allows_fewer_copies) {
        if (auto enough = check_copies_of_new_shard(*topology, sent); !enough) return enough.error();
      }
      outcome = foresee_outcome(channel, *topology, sent);
      first_version = topology->version;
    }
    return channel.send(sent);
  };
  rpc::Control sent = command;
  std::optional<Error> undecided;
  Result<std::string> answer = attempt(sent);
  for (; !answer; answer = attempt(sent)) {
    const Error& why = answer.error();
    if (why.code != Errc::unavailable && why.code != Errc::unknown_outcome) return why;
    if (why.code == Errc::unknown_outcome) undecided = why;
    const bool is_in_progress = compat::step_in_progress(why).has_value();
    if (is_in_progress) undecided.reset();
    if (!channel.await_retry(sent, why)) return undecided.value_or(why);
    // A rebalance must not start again if somebody stops it meanwhile.
    if (is_in_progress && sent.action == rpc::ControlAction::rebalance)
      sent.action = rpc::ControlAction::await_moves;
  }
  answer = channel.finish(command, std::move(*answer));
  if (!answer) return answer.error();
  outcome->message = std::move(*answer);
  const bool is_explained = std::ranges::count(outcome->warnings, kNothingRemoved, &Warning::code) != 0;
  if (outcome->message == compat::done_in(first_version) && !is_explained)
    outcome->notes.push_back(no_effect_note(command.action));
  return std::move(*outcome);
}

void apply_rebalance_options(const RebalanceOptions& options, rpc::Control& request) {
  if (options.moves_copies) {
    request.action = rpc::ControlAction::rebalance_copies;
  } else if (options.stops) {
    request.action = rpc::ControlAction::stop_moves;
  } else if (options.pauses || options.resumes || options.limit_mib != 0) {
    request.action = rpc::ControlAction::limit_moves;
    const std::uint64_t limit_kib = std::min(options.limit_mib << 10, kAnyMoveRate);  // 0 pauses
    compat::set_move_rate_kib(request, options.resumes ? kAnyMoveRate : limit_kib);
  }
}

}  // namespace dkv::admin
