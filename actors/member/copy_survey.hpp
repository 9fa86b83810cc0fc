// What the other copies of a shard have, as their members say: asked by a member that is to lead and cannot
// know by itself that its folder has everything (R22). A value that judges; sending and waiting are
// Surveyor's.
#pragma once

#include <map>
#include <vector>

#include "actors/runtime/time.hpp"
#include "messages/admin/epoch_comparison.hpp"
#include "messages/peer/peer.hpp"

namespace dkv {

/// What speaks for a copy that is to lead.
enum class Standing : std::uint8_t {
  unnamed,   ///< nothing: the register names nobody's copy
  named,     ///< the register names it, but it has no event of the newest epoch: that may never have begun
  reaching,  ///< the register names it, and it has events of the newest epoch
};

/// Whether the log with these epochs has the other one up to `upto`, as far as both still know.
bool has_up_to(Seq upto, const std::vector<EpochRange>& log, const std::vector<EpochRange>& other);

class CopySurvey {
 public:
  CopySurvey() = default;
  CopySurvey(std::uint64_t request, TimePoint begun) : request_(request), begun_(begun) {}

  std::uint64_t request() const { return request_; }
  TimePoint begun() const { return begun_; }

  /// An answer to another question is ignored.
  void take(NodeId node, peer::CopyState state);
  void take_own(std::vector<EpochRange> epochs) { own_ = std::move(epochs); }
  /// Drops an answer that says nothing about the copy's log: that it leads, or is still opening.
  void forget_role_of(NodeId node);
  const EpochRanges& own() const { return own_; }

  /// Of the newest event that any copy said to have.
  Epoch newest_epoch() const;

  /// Whether the own copy may lead beside those of `others`, in an epoch after `newest`, the register's.
  /// Nobody leads, and none has more that may be committed. All must have answered, unless
  /// `passes_over_silent`.
  bool allows(const std::vector<NodeId>& others, Standing standing, Epoch newest,
              bool passes_over_silent) const;
  bool has_told(NodeId node) const { return said_.contains(node); }
  /// All `others` have told, nobody leads or may yet, and one that is not among `named` has all of this copy
  /// and more.
  bool is_surpassed(const std::vector<NodeId>& others, const std::vector<NodeId>& named) const;
  /// R31: the copies whose logs extend this one, and end in the register's epoch `newest`.
  std::vector<NodeId> longer_copies(Epoch newest) const;
  /// Whether any copy knows of committed events beyond this one's end.
  bool has_lost_events() const;

 private:
  bool allows(const peer::CopyState& other, Standing standing, Epoch newest) const;

  std::uint64_t request_ = 0;
  TimePoint begun_{};
  std::vector<EpochRange> own_;
  std::map<NodeId, peer::CopyState> said_;
};

}  // namespace dkv
