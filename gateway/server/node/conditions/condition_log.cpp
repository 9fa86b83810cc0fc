#include "gateway/server/node/conditions/condition_log.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "messages/result.hpp"

namespace dkv {

void ConditionLog::update(const std::vector<NodeCondition>& present, TimePoint now) {
  Lines lines;
  {
    const std::lock_guard lock(mutex_);
    for (const NodeCondition& condition : present) note_present(condition, now, lines);
    note_absent(now, lines);
  }
  write(lines);  // it may wait, and a scrape must not
}

void ConditionLog::note_present(const NodeCondition& condition, TimePoint now, Lines& lines) {
  const FindingKind* kind = find_finding_kind(condition.code);
  DKV_ASSERT(kind != nullptr && kind->delay.has_value());
  Entry& entry = entries_[{kind->code, condition.shard, condition.subject}];
  entry.present_since = std::min(entry.present_since, now);
  entry.seen_at = now;
  const bool is_due = entry.has_begun
                          ? condition.text != entry.logged_text && now - entry.logged_at >= kLongestHold
                          : now - entry.present_since >= *kind->delay;
  if (!is_due) return;
  auto& shards = lines[{entry.has_begun ? Change::changed : Change::began, kind->code, condition.text}];
  if (!condition.shard.empty()) shards.push_back(condition.shard);
  if (!entry.has_begun && entry.logged_at != kNever)
    entry.hold = std::clamp<Duration>(2 * entry.hold, kShortestHold, kLongestHold);
  entry.has_begun = true;
  entry.logged_at = now;
  entry.logged_text = condition.text;
}

void ConditionLog::note_absent(TimePoint now, Lines& lines) {
  for (auto& [key, entry] : entries_) {
    if (entry.seen_at == now) continue;
    entry.present_since = kNever;
    if (!entry.has_begun || now - entry.seen_at < entry.hold) continue;
    entry.has_begun = false;
    const auto& [code, shard, subject] = key;
    auto& shards = lines[{Change::ended, code, subject}];
    if (!shard.empty()) shards.push_back(shard);
  }
  std::erase_if(entries_, [&](const auto& one) { return now - one.second.seen_at >= kMemory; });
}

void ConditionLog::write(const Lines& lines) const {
  for (const auto& [news, shards] : lines) {
    const auto& [change, code, text] = news;
    std::string line(name_of(code));
    line += change == Change::began ? " began" : change == Change::changed ? " continues" : " ended";
    if (!shards.empty()) line.append(" for ").append(list_shards(shards));
    if (const std::string runbook = runbook_of(code); change == Change::began && !runbook.empty())
      line.append(" (see ").append(runbook).append(")");
    if (!text.empty()) line.append(": ").append(text);
    const LogLevel level = severity_of(code) == Severity::critical ? LogLevel::error : LogLevel::warning;
    log_(change == Change::ended ? LogLevel::info : level, line);
  }
}

std::map<FindingCode, std::uint64_t> ConditionLog::counts() const {
  const std::lock_guard lock(mutex_);
  std::map<FindingCode, std::uint64_t> counts;
  for (const auto& [key, entry] : entries_) {
    if (entry.has_begun) ++counts[std::get<FindingCode>(key)];
  }
  return counts;
}

}  // namespace dkv
