// The primary's side of a repair. It knows which replicas report damage, and tells each when a scrub that
// began after its first report has found the local store sound (D2). A replica does the same when asked (D8).
#pragma once

#include <cstdint>
#include <map>

#include "actors/member/shard_view.hpp"

namespace dkv {

/// As SourceChecked::epoch: the sender is damaged too.
inline constexpr Epoch kDamagedSource{};

class SourceCheck {
 public:
  explicit SourceCheck(const ShardView& view) : view_(view) {}

  void on_report(NodeId node, const peer::DamageReport& report, TimePoint now);
  void on_scrubbed(std::uint64_t token, TimePoint now);
  /// C4: whether a recent scrub allows the removal of the last other copy. Starts one if necessary.
  bool may_stay_alone(TimePoint now, Effects& out);
  /// Call when a term begins. A scrub from before it says nothing about the data that it serves.
  void begin_term();
  /// Call at the end of each turn. `serves`: this member is primary in the view's epoch, and has a lease, or
  /// it is a replica whose copy will stay.
  void tick(bool serves, TimePoint now, Effects& out);

  /// `node` has reported damage lately, to the folder `incarnation`, or to any if that is 0.
  bool is_damaged(NodeId node, std::uint64_t incarnation, TimePoint now) const;

 private:
  struct Reporter {
    peer::DamageReport report{};
    TimePoint forgotten_at{};
    std::uint64_t needed_scrub = 0;  // the token of the first one that begins after its first report
    bool awaits_answer = false;
  };

  const ShardView& view_;
  std::map<NodeId, Reporter> reporters_;
  std::uint64_t last_begun_ = 0;  // scrubs run one at a time, so that new reports starve nobody
  std::uint64_t last_clean_ = 0;
  std::uint64_t removal_scrub_ = 0;  // the token that may_stay_alone() needs
  TimePoint removal_scrub_expires_{};
};

}  // namespace dkv
