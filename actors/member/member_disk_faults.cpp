// The member's part in the recovery from I/O errors, which actors/runtime/disk_faults.hpp describes.
#include "actors/member/member_actor.hpp"
#include "actors/runtime/disk_faults.hpp"
#include "messages/compat.hpp"

namespace dkv {

bool MemberActor::handle(CheckpointFailed& message, const Address&, TimePoint, Effects&) {
  const Errc code = message.error.code;
  if (code == Errc::io_error || code == Errc::unavailable) has_io_error_ = true;
  return false;
}

/// It needs no timer, because the node asks for the status after each review.
bool MemberActor::tick_disk_faults(TimePoint now, Effects& out) {
  DiskFaults& faults = view_.health->faults();
  if (has_io_error_ && ((replica_ && replica_->has_failed()) || (primary_ && primary_->has_failed())))
    faults.note_stop();
  // R13: the registrar keeps running, and the next member would not know of an undecided proposal.
  if (!faults.should_close() || proposer_.pending() || repair_.is_released() || stop_.is_active())
    return faults.is_closed();
  if (is_leading()) {
    const std::string reason = "this copy is being reopened after a disk error; retry";
    primary_->step_down(reason, out);
    in_sync_.reset();
    handover_.cancel(reason, out);
    primary_->on_turn_end(now, out);
  }
  primary_.reset();
  replica_.reset();
  store_.reset();
  view_.tell_routers(Stopping{}, out);
  faults.note_closed();
  return true;
}

/// Damage that is in doubt is not shown, because the advice for it may be a salvage.
void MemberActor::explain_health(TimePoint now, MemberStatus& status) const {
  const std::string problem = view_.health->faults().problem();
  const bool is_in_doubt = view_.health->is_in_doubt();
  if (is_unreadable())
    compat::set_state(status, is_in_doubt ? compat::State::failed : compat::State::damaged);
  if (is_in_doubt) {
    status.problem = problem;
    status.ready = status.ready && status.primary;
    return;
  }
  if (!problem.empty()) status.problem += (status.problem.empty() ? "" : "; ") + problem;
  repair_.explain(has_successor(now), now, status);
}

}  // namespace dkv
