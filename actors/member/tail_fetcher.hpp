// R31: after a crash, another copy may have the primary's last frames, and an in-sync one may lack them. The
// survey then keeps the in-sync copy from leading, because it cannot know that they were never acknowledged.
// So that copy fetches them. This is safe, because the primary could have sent it the same frames.
//
// The request is a pull with kTailRequest set. Replicas before 0.6.0 ignore it.
#pragma once

#include <cstdint>
#include <optional>

#include "actors/member/copy_survey.hpp"
#include "actors/member/shard_view.hpp"

namespace dkv {

inline constexpr std::uint64_t kTailRequest = std::uint64_t{1} << 61;

class TailFetcher {
 public:
  explicit TailFetcher(const ShardView& view) : view_(view) {}

  /// Call while `survey` keeps the local copy, which ends at `head`, from leading.
  void tick(const CopySurvey& survey, Position head, TimePoint now, Effects& out);
  /// Whether the frames of `reply` may be appended to a log that ends at `head`.
  bool accepts(const peer::PullReply& reply, Position head) const;
  /// A fetch has begun so recently that it may still succeed.
  bool is_promising(TimePoint now) const { return from_ && now < began_at_ + 2 * view_.timing.grace; }
  void cancel() { from_.reset(); }

 private:
  const ShardView& view_;
  std::optional<Position> from_;
  std::uint64_t request_ = kTailRequest;
  TimePoint began_at_{};
  TimePoint ask_at_{};
};

}  // namespace dkv
