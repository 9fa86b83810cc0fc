#include "actors/member/source_check.hpp"

#include <algorithm>

namespace dkv {

namespace {
// Longer than a lease, so that a report outlasts the grant that follows it.
constexpr Duration kDamageReportLifetime = 2s;
}  // namespace

void SourceCheck::on_report(NodeId node, const peer::DamageReport& report, TimePoint now) {
  Reporter& reporter = reporters_[node];
  if (now >= reporter.forgotten_at || reporter.report != report) reporter.needed_scrub = last_begun_ + 1;
  reporter.report = report;
  reporter.forgotten_at = now + kDamageReportLifetime;
  reporter.awaits_answer = true;
}

void SourceCheck::on_scrubbed(std::uint64_t token) { last_clean_ = std::max(last_clean_, token); }

void SourceCheck::begin_term() {
  for (auto& [node, reporter] : reporters_) reporter.needed_scrub = last_begun_ + 1;
}

void SourceCheck::tick(bool serves, TimePoint now, Effects& out) {
  if (reporters_.empty()) return;
  std::erase_if(reporters_, [&](const auto& entry) { return now >= entry.second.forgotten_at; });
  const ShardId shard = view_.self.shard;
  for (auto& [node, reporter] : reporters_) {
    const auto answer = [&, &to = node, &asker = reporter](Epoch epoch) {
      asker.awaits_answer = false;
      out.send({to, Role::member, shard}, peer::SourceChecked{shard, asker.report.process, epoch});
    };
    if (!reporter.awaits_answer) continue;
    if (view_.health->is_damaged()) {
      answer(kDamagedSource);
    } else if (serves && (last_clean_ >= reporter.needed_scrub || !view_.rules.scrub_first)) {
      answer(view_.shard->epoch);
    } else if (serves && last_clean_ == last_begun_) {
      view_.log(LogLevel::info, "scrubbing the store, so that " + view_.node_name(node) + " can be rebuilt",
                out);
      out.send({view_.self.node, Role::checkpoint, shard}, ScrubStore{++last_begun_});
    }
  }
}

bool SourceCheck::is_damaged(NodeId node, std::uint64_t incarnation, TimePoint now) const {
  const auto found = reporters_.find(node);
  return found != reporters_.end() && now < found->second.forgotten_at &&
         (incarnation == 0 || incarnation == found->second.report.incarnation);
}

}  // namespace dkv
