#include "actors/clock/shard_clock.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {

/// After a boot the shard's time is known to have come at least this close to where it was.
constexpr Duration kKeepInterval = 60s;
/// What clocks may be apart by without anything having been set.
constexpr Duration kTolerance = 100ms;

bool is_same_boot(const MachineTime& before, const MachineTime& now) {
  return !now.boot.empty() && before.boot == now.boot && before.steady <= now.steady;
}

Duration by_steady(const KeptTime& kept, const MachineTime& now) {
  return kept.shard + (now.steady - kept.machine.steady);
}

/// A clock that was set back meanwhile does not say how long the machine was off.
Duration by_system(const KeptTime& kept, const MachineTime& now) {
  return kept.shard + std::max(now.system - kept.machine.system, Duration{});
}

bool is_close(Duration a, Duration b) { return a - b < kTolerance && b - a < kTolerance; }

}  // namespace

ShardClock::ShardClock(const std::optional<KeptTime>& kept, const MachineTime& now,
                       std::function<void()> request_save)
    : known_(kept && is_same_boot(kept->machine, now)),
      saved_(kept || !request_save),
      request_save_(std::move(request_save)) {
  const Duration time = known_ ? by_steady(*kept, now) : kept ? by_system(*kept, now) : now.system;
  ahead_ = (time - now.steady.time_since_epoch()).count();
}

void ShardClock::learn(Duration time, TimePoint now) {
  if (leads_) return;
  ahead_ = (time - now.time_since_epoch()).count();
  known_ = true;
  if (!saved_) request_save_();
}

void ShardClock::lead() {
  leads_ = known_ = true;
  if (!saved_) request_save_();
}

std::optional<KeptTime> ShardClock::to_keep(const std::optional<KeptTime>& last,
                                            const MachineTime& now) const {
  if (!known_) return std::nullopt;
  KeptTime next{now, at(now.steady)};
  const bool is_as_good =
      last && is_same_boot(last->machine, now) && now.steady - last->machine.steady < kKeepInterval &&
      is_close(by_steady(*last, now), next.shard) && is_close(by_system(*last, now), next.shard);
  if (is_as_good) return std::nullopt;
  return next;
}

}  // namespace dkv
