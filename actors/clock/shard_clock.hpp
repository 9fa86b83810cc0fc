// The clock that a shard's records end by. It only runs, and is never set while its node leads: so a time to
// live is a length of time, whatever system clocks say and whoever leads. README.md has how nodes agree on
// it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "actors/runtime/time.hpp"

namespace dkv {

/// What a machine's own clocks say at one moment.
struct MachineTime {
  std::string boot;    // `steady` begins anew with every boot of the machine; empty: nobody knows which it is
  TimePoint steady{};  // the world's time
  Duration system{};   // since 1970, as far as this machine knows
};

/// The shard's time at one moment, as it is kept on disk.
struct KeptTime {
  MachineTime machine;
  Duration shard{};
};

/// Used by the thread of its member; is_known(), to_keep() and note_saved() by any.
class ShardClock {
 public:
  /// Of a world that has one time for all.
  ShardClock() = default;
  /// Goes on from what was kept: exactly, unless the machine was booted since. Then, and where nothing was
  /// kept, it is what the system clock makes of it, until somebody who knows is heard.
  /// If nothing was kept, learn() and lead() call `request_save`, whose receiver must call note_saved().
  ShardClock(const std::optional<KeptTime>& kept, const MachineTime& now,
             std::function<void()> request_save = {});

  /// Since 1970, or about that.
  Duration at(TimePoint now) const { return std::max(now.time_since_epoch() + ahead(), Duration{}); }
  TimePoint when(Duration time) const { return TimePoint{} + time - ahead(); }
  /// Whether a record with this expiry time has expired. 0 means never.
  bool is_over(std::uint64_t expires_ms, TimePoint now) const {
    return expires_ms != 0 && expires_ms <= in_ms(at(now));
  }
  /// Its time to live: at least 1, or 0 if it never expires.
  std::uint64_t ttl_ms(std::uint64_t expires_ms, TimePoint now) const {
    return expires_ms == 0 ? 0 : expires_ms - std::min(expires_ms - 1, in_ms(at(now)));
  }
  /// This is the shard's time, and not a guess.
  bool is_known() const { return known_; }
  /// It is known, and a restart would not fall back to this machine's system time.
  bool is_durable() const { return known_ && saved_; }
  void note_saved() { saved_ = true; }

  /// It was `time` just now, by one who knows. A node that leads knows best.
  void learn(Duration time, TimePoint now);
  /// From now on this node's is the shard's time, until follow().
  void lead();
  void follow() { leads_ = false; }

  /// What to keep now; nothing while `last` is as good.
  std::optional<KeptTime> to_keep(const std::optional<KeptTime>& last, const MachineTime& now) const;

 private:
  Duration ahead() const { return Duration{ahead_}; }

  std::atomic<Duration::rep> ahead_{0};  // of the world's time
  std::atomic<bool> known_{true};
  std::atomic<bool> saved_{true};
  bool leads_ = false;
  std::function<void()> request_save_;
};

}  // namespace dkv
