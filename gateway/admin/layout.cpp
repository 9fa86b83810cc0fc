#include "gateway/admin/layout.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "gateway/admin/layout_warnings.hpp"
#include "messages/compat.hpp"

namespace dkv::admin {

Result<Outcome> change_layout(LayoutChannel& channel, const rpc::Control& command) {
  std::optional<Outcome> outcome;  // judged by the topology before the first attempt
  std::uint64_t first_version = 0;
  const auto attempt = [&](const rpc::Control& sent) -> Result<std::string> {
    if (!outcome) {
      const auto topology = channel.topology(sent);
      if (!topology) return topology.error();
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
