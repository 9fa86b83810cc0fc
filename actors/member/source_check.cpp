#include "actors/member/source_check.hpp"

#include <algorithm>
#include <bit>

namespace dkv {

namespace {
// Longer than a lease, so that a report outlasts the grant that follows it.
constexpr Duration kDamageReportLifetime = 2s;
// An HTTP caller may take this long to repeat its request.
constexpr Duration kRemovalScrubLifetime = 600s;
// The scrub knows no other layout of LMDB's pages.
constexpr bool kCanScrub = sizeof(void*) == 8 && std::endian::native == std::endian::little;
}  // namespace

void SourceCheck::on_report(NodeId node, const peer::DamageReport& report, TimePoint now) {
  Reporter& reporter = reporters_[node];
  if (now >= reporter.forgotten_at || reporter.report != report) reporter.needed_scrub = last_begun_ + 1;
  reporter.report = report;
  reporter.forgotten_at = now + kDamageReportLifetime;
  reporter.awaits_answer = true;
}

void SourceCheck::on_scrubbed(std::uint64_t token, TimePoint now) {
  last_clean_ = std::max(last_clean_, token);
  if (token == removal_scrub_) removal_scrub_expires_ = now + kRemovalScrubLifetime;
}

bool SourceCheck::may_stay_alone(TimePoint now, Effects& out) {
  if (now >= removal_scrub_expires_) {
    removal_scrub_ = last_begun_ + 1;
    removal_scrub_expires_ = kNever;
  }
  if (last_clean_ >= removal_scrub_ || !kCanScrub) return true;
  if (last_clean_ == last_begun_) {
    view_.log(LogLevel::info, "scrubbing the store, so that another copy can be removed", out);
    out.send({view_.self.node, Role::checkpoint, view_.self.shard}, ScrubStore{++last_begun_});
  }
  return false;
}

void SourceCheck::begin_term() {
  removal_scrub_expires_ = {};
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
