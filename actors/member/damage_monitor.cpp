#include "actors/member/damage_monitor.hpp"

#include "actors/runtime/disk_faults.hpp"

namespace dkv {

void DamageMonitor::on_failure(const LogFailed& message) {
  // No marker: the log is read again at every start.
  if (message.error.code == Errc::corrupt) core_.view.health->note_damage(message.error.message, false);
  if (message.error.code == Errc::io_error) has_io_error_ = true;
}

void DamageMonitor::on_failure(const CheckpointFailed& message) {
  const Errc code = message.error.code;
  if (code == Errc::io_error || code == Errc::unavailable) has_io_error_ = true;
}

void DamageMonitor::on_failure(const ImportFailed& message) {
  if (message.error.code == Errc::corrupt) core_.view.health->note_damage(message.error.message);
}

void DamageMonitor::on_report(const peer::DamageReport& message, const Address& from, TimePoint now) {
  if (core_.view.shard != nullptr && is_member(*core_.view.shard, from.node))
    core_.sources.on_report(from.node, message, now);
}

/// It needs no timer, because the node asks for the status after each review.
bool DamageMonitor::tick_disk_faults(TimePoint now, Effects& out) {
  DiskFaults& faults = core_.view.health->faults();
  if (has_io_error_ && core_.has_role_failed()) faults.note_stop();
  // R13: the registrar keeps running, and the next member would not know of an undecided proposal.
  if (!faults.should_close() || core_.proposer.pending() || core_.repair.is_released() ||
      core_.stop.is_active())
    return faults.is_closed();
  roles_.close("this copy is being reopened after a disk error; retry", now, out);
  core_.view.tell_routers(Stopping{}, out);
  faults.note_closed();
  return true;
}

void DamageMonitor::tick_repair(TimePoint now, Effects& out) {
  if (core_.replica && core_.repair.is_outdated_salvage() && !core_.proposer.pending()) {
    core_.view.health->note_damage(
        "it was salvaged while it was out of sync, so it may lack acknowledged writes", false);
    roles_.close({}, now, out);
  }
  const bool serves = core_.is_leading() && !core_.term.is_deposed() && core_.in_sync->is_serving(now);
  const bool follows = core_.replica && core_.replica->is_level() && !core_.view.is_registered_primary() &&
                       core_.view.is_eligible();
  const bool is_outdated = core_.replica && core_.repair.keeps_outdated_copy(*core_.replica);
  core_.sources.tick(serves || (follows && !core_.repair.is_wanted()) || is_outdated, now, out);
  core_.repair.observe(core_.replica.get(), now);
  const bool was_leaving = core_.repair.is_leaving();
  const bool is_at_rest = !core_.primary && !core_.proposer.pending() && !core_.stop.is_active();
  core_.repair.tick(is_at_rest && (!core_.replica || core_.replica->accepts_primary()), now, out);
  if (core_.replica && core_.view.rules.keep_old)
    core_.replica->limit_overwrite_to(core_.repair.overwrite_epoch());
  if (core_.repair.is_leaving() && !was_leaving) core_.grantor.revoke_last(out);
}

}  // namespace dkv
