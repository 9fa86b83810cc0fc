#include "gateway/common/diagnosis/measures/fill_progress.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/measures/moves.hpp"
#include "messages/compat.hpp"
#include "topology/fills.hpp"

namespace dkv {

std::optional<FillProgress> fill_progress(const ClusterView& view, const ShardInfo& shard, NodeId node) {
  const MemberStatus* copy = view.member(node, shard.id);
  if (copy == nullptr || copy->primary || copy->ready) return std::nullopt;
  const bool is_snapshot = compat::state_of(*copy) == compat::State::copying;
  if (!is_snapshot && copy->state != compat::kCatchingUp) return std::nullopt;
  FillProgress fill{.is_snapshot = is_snapshot,
                    .done = is_snapshot ? copy->copied_records : copy->head.value,
                    .rate = fill_rate(*view.topology, shard, node)};
  const MemberStatus* source = view.member(shard.primary, shard.id);
  if (source == nullptr) return fill;
  const std::uint64_t total = is_snapshot ? source->usage.keys : source->head.value;
  if (total <= fill.done) return fill;
  fill.total = total;
  if (copy->fill_per_minute == 0 || !copy->problem.empty()) return fill;
  const double minutes = static_cast<double>(total - fill.done) / static_cast<double>(copy->fill_per_minute);
  fill.left_ms = static_cast<std::uint64_t>(std::clamp(minutes * 60'000, 1'000.0, double{kMaxHealMs}));
  return fill;
}

std::string describe(const FillProgress& fill) {
  std::string text = std::to_string(fill.done);
  if (fill.total != 0) text += " of about " + std::to_string(fill.total);
  text += fill.is_snapshot ? " records" : " events";
  if (fill.left_ms != 0) text += ", about " + format_age(fill.left_ms) + " left";
  const std::string limit = describe_rate(fill.rate.value_or(kAnyMoveRate));
  return limit.empty() ? text : text + ", " + limit;
}

}  // namespace dkv
