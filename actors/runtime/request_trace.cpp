#include "actors/runtime/request_trace.hpp"

#include <algorithm>
#include <numeric>

namespace dkv {

Duration RequestTrace::total() const { return std::accumulate(spent.begin(), spent.end(), Duration::zero()); }

RequestTrace& amend(TracePtr& trace) {
  const auto copy = std::make_shared<RequestTrace>(trace ? *trace : RequestTrace{});
  trace = copy;
  return *copy;
}

TracePtr transaction_trace() {
  static constexpr RequestTrace kTrace{.rest = Stage::transaction};
  return {TracePtr(), &kTrace};
}

RequestTrace attribute(const RequestTrace* trace, TimePoint came, TimePoint now, bool asked_to_wait) {
  RequestTrace result = trace != nullptr ? *trace : RequestTrace{};
  // A read may join a frame that is already on its way, so no stage begins before the request has run.
  TimePoint reached = std::min(came + result.total(), now);
  const auto add = [&](Stage stage, TimePoint from, TimePoint to) {
    from = std::clamp(from, reached, now);
    reached = std::clamp(to, from, now);
    result[stage] += reached - from;
  };
  const RequestTrace::Commit& commit = result.commit;
  add(Stage::sync, commit.sealed_at, commit.synced_at);
  if (commit.replica != NodeId{}) add(Stage::replica, commit.synced_at, commit.committed_at);
  add(result.hold, result.held_since, now);
  if (asked_to_wait) {
    result[Stage::lock] = {};
  } else {
    result[result.rest] += std::max(now - came - result.total(), Duration::zero());
  }
  return result;
}

}  // namespace dkv
