// R22: a restarted member cannot know that its folder is complete, because files may have been lost or
// restored from a backup. Before it leads, it surveys the other copies. This class asks and waits; CopySurvey
// compares the answers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "actors/member/copy_survey.hpp"
#include "actors/member/shard_view.hpp"
#include "actors/member/tail_fetcher.hpp"

namespace dkv {

/// The token of the surveyor's ReadEpochs. The replica and the primary use lower ones, SurveyResponder higher
/// ones.
inline constexpr std::uint64_t kSurveyToken = std::uint64_t{1} << 63;

class Surveyor {
 public:
  explicit Surveyor(const ShardView& view) : view_(view) {}

  /// Whether the local copy, which ends at `head`, may lead. If not, a survey is active: call again after
  /// each answer and at wake_at().
  bool verify(Position head, TimePoint now, Effects& out);
  /// This process has caught up with a primary, or has been one. It needs no survey while it stays eligible.
  void mark_complete() { is_complete_ = true; }
  /// Discards the survey and its answers.
  void cancel() {
    survey_.reset();
    tail_.cancel();
  }

  void on_answer(NodeId node, peer::CopyState state);
  void on_local_epochs(std::vector<EpochRange> epochs);

  const TailFetcher& tail() const { return tail_; }
  bool is_active() const { return survey_.has_value(); }
  /// The highest epoch in any answer. 0 without a survey.
  Epoch newest_epoch() const { return survey_ ? survey_->newest_epoch() : Epoch{}; }

  // These require is_active().

  TimePoint wake_at() const { return ask_at_; }
  /// All have answered, and a copy that is not eligible has every local event and more.
  bool is_surpassed() const;
  /// Sets the state and the problem in `status`.
  void explain(MemberStatus& status) const;

 private:
  void ask(TimePoint now, Effects& out);

  const ShardView& view_;
  bool is_complete_ = false;
  std::optional<CopySurvey> survey_;
  TailFetcher tail_{view_};
  std::map<NodeId, Duration>
      silences_;  // counted in unanswered queries, so that a pause of this node adds none
  std::uint64_t surveys_ = 0;
  TimePoint ask_at_ = kNever;
};

}  // namespace dkv
