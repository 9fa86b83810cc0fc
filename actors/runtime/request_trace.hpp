// Where a request's time went. Only a request that has had to wait gets a trace, which travels with its reply
// (rpc::Reply::trace). A trace is never changed, so the replies of one frame share theirs.
#pragma once

#include <array>
#include <memory>

#include "actors/runtime/time.hpp"
#include "messages/admin/slow.hpp"
#include "messages/ids.hpp"

namespace dkv {

/// The default of --slow-request.
inline constexpr Duration kSlowRequestTime = 100ms;

/// A commit or a delay that is shorter than this is not traced, and counts as Stage::queue.
constexpr Duration least_traced(Duration slow_request) {
  return slow_request == Duration::zero() ? Duration::max() : slow_request / 4;
}

struct RequestTrace {
  /// Of the frame that the reply has waited for.
  struct Commit {
    TimePoint sealed_at{};
    TimePoint synced_at{};
    TimePoint committed_at{};
    NodeId replica{};  // the last to acknowledge it
  };

  Duration& operator[](Stage stage) { return spent.at(static_cast<std::size_t>(stage)); }
  Duration operator[](Stage stage) const { return spent.at(static_cast<std::size_t>(stage)); }
  Duration total() const;

  std::array<Duration, kStages> spent{};  // before it ran; after attribute(), in all
  Commit commit{};
  TimePoint held_since = kNever;  // committed, and delayed for the reason `hold`
  Stage hold = Stage::queue;
  Stage rest = Stage::queue;  // takes the time that nothing else explains
};

using TracePtr = std::shared_ptr<const RequestTrace>;

/// Replaces `trace`, which may be null, with a copy, and returns that copy for changes.
RequestTrace& amend(TracePtr& trace);

/// The trace of every transaction across shards. It costs no allocation.
TracePtr transaction_trace();

/// Divides the time from `came` to `now` among the stages. `trace` may be null. If the request
/// `asked_to_wait`, the time in which it may have waited for its key is left out.
RequestTrace attribute(const RequestTrace* trace, TimePoint came, TimePoint now, bool asked_to_wait);

}  // namespace dkv
