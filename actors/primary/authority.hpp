// What a primary may do now. Its phase, its lease, a handover and a hold of slots are combined here, and
// nowhere else. The answers are not cached, because a failure or the end of a hold changes them within a
// turn.
#pragma once

#include <cstdint>
#include <string>

#include "actors/execution/primary_state.hpp"
#include "actors/migration/migration_source.hpp"

namespace dkv {

class Authority {
 public:
  enum class Phase : std::uint8_t { starting, serving, failed, deposed };

  /// Both must outlive it.
  Authority(const PrimaryState& state, const MigrationSource& migration)
      : state_(state), migration_(migration) {}

  // The inputs. PrimaryActor sets them, and describes them.

  void serve() { phase_ = Phase::serving; }
  void depose() { phase_ = Phase::deposed; }
  void fail(const std::string& problem) {
    phase_ = Phase::failed;
    failure_ = problem;
  }
  void set_lease(TimePoint until) { lease_until_ = until; }
  void set_handing_over(bool is_handing_over) { is_handing_over_ = is_handing_over; }
  void set_leaving(bool is_leaving) { is_leaving_ = is_leaving; }
  void set_refusing(bool is_refusing) { is_refusing_ = is_refusing; }

  Phase phase() const { return phase_; }
  /// Empty unless it has failed.
  const std::string& failure() const { return failure_; }
  TimePoint lease_until() const { return lease_until_; }
  bool is_handing_over() const { return is_handing_over_; }

  // The decisions.

  /// Commit and publish frames, and answer pulls.
  bool may_replicate() const { return phase_ == Phase::serving || phase_ == Phase::starting; }
  /// R6: execute requests, and feed the readers of the log.
  bool may_serve() const { return phase_ == Phase::serving; }
  /// R7: send the reply to an executed request.
  bool may_reply(TimePoint now) const { return now < lease_until_; }
  /// Park a request that asks to wait.
  bool may_park() const { return !is_leaving_; }
  /// Start writes that no client waits for. They would keep a handover from finishing.
  bool may_write() const { return may_serve() && !is_handing_over_; }
  /// M2: the same, without a check of the slot.
  bool may_write_any_slot() const { return may_write() && !migration_.is_holding(); }
  /// Expire and evict records.
  bool may_expire(TimePoint now) const { return may_write_any_slot() && may_reply(now); }
  /// Ask for turns to do so.
  bool may_schedule_expiry() const { return may_write() && lease_until_ != TimePoint{}; }
  /// Fetch migrating slots, and delete those that have left.
  bool may_migrate(TimePoint now) const { return may_write() && may_reply(now) && !state_.lacks_copies(); }
  /// L6: acknowledge the renewal of any key's lease.
  bool may_renew(TimePoint now) const { return may_expire(now) && !state_.lacks_copies() && !is_refusing_; }
  /// Hold the open frame for group commit. A handover, a stop and a hold of slots wait for the last commit.
  bool may_hold_frame() const { return !is_handing_over_ && !is_leaving_ && !migration_.is_holding(); }

 private:
  const PrimaryState& state_;
  const MigrationSource& migration_;
  Phase phase_ = Phase::starting;
  TimePoint lease_until_{};
  bool is_handing_over_ = false;
  bool is_leaving_ = false;
  bool is_refusing_ = false;
  std::string failure_;
};

}  // namespace dkv
