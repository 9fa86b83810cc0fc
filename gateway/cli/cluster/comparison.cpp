#include "gateway/cli/cluster/comparison.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "gateway/common/folder/data_folder.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kComparisonRetryPause{100};
constexpr std::chrono::milliseconds kMaxCatchUpPause{50};
constexpr int kMaxComparisonRestarts = 5;

/// A key that is damaged on either side cannot be compared, and is reported as damaged only.
void note_differences(const verify::Answer& expected, const verify::Answer& actual,
                      const CopyFindings& primary, CopyFindings& replica) {
  using Kind = KeyDifference::Kind;
  std::map<std::string_view, std::pair<std::optional<std::uint64_t>, std::optional<std::uint64_t>>> hashes;
  for (const verify::KeyHash& record : expected.keys) hashes[record.key].first = record.hash;
  for (const verify::KeyHash& record : actual.keys) hashes[record.key].second = record.hash;
  for (const auto& [name, both] : hashes) {
    if (both.first == both.second) continue;
    std::string key(name);
    if (primary.damaged.contains(key) || replica.damaged.contains(key)) continue;
    if (++replica.difference_count > CopyFindings::kMaxNamedKeys) continue;
    replica.differences.push_back({std::move(key), !both.second  ? Kind::missing
                                                   : !both.first ? Kind::extra
                                                                 : Kind::changed});
  }
}

}  // namespace

Comparison::Comparison(Observer& client, ClusterView view, Options options)
    : client_(client), view_(std::move(view)), options_(std::move(options)), run_(random_number()) {}

std::uint64_t Comparison::estimate_keys(const std::vector<ShardId>& shards) {
  std::vector<std::string> endpoints;
  for (const Answer& answer : view_.answers) {
    if (answer.status) endpoints.push_back(answer.node->rpc);
  }
  std::uint64_t keys = 0;
  for (const Result<NodeStatus>& status : client_.status_with_usage(endpoints)) {
    if (!status) continue;
    for (const MemberStatus& copy : status->members) {
      if (copy.primary && std::ranges::count(shards, copy.shard) > 0) keys += copy.usage.keys;
    }
  }
  return keys;
}

Result<ShardFindings> Comparison::compare(ShardId shard) {
  findings_ = {shard, {}};
  restarts_ = 0;
  wait_.restart();
  while (follow_topology()) {
    const Replies range = compare_range();
    if (range.failures.empty()) {
      take(range);
      if (from_) continue;
      add_known_damage();
      return findings_;
    } else if (auto recovered = recover(range.failures); !recovered) {
      return recovered.error();
    } else if (!findings_.copies.front().problem.empty()) {
      break;
    }
  }
  add_known_damage();
  // Whether a replica is damaged too decides how the shard can be repaired.
  if (!findings_.copies.empty() && findings_.copies.front().is_damaged()) {
    for (const std::size_t replica : active_replicas()) search_for_damage(replica);
  }
  for (CopyFindings& copy : findings_.copies) {
    if (copy.problem.empty()) copy.problem = "the primary could not be read";
  }
  return findings_;
}

Result<void> Comparison::rebuild(const ShardFindings& findings, NodeId replica, bool overwrites) {
  const verify::Query query{.step = overwrites ? verify::Step::overwrite : verify::Step::rebuild,
                            .at = {findings.epoch, Seq{}}};
  const auto answers = client_.maintain({call(findings.id, replica, query)});
  if (!answers.front()) return answers.front().error();
  return {};
}

void Comparison::restart(const ShardInfo& shard) {
  findings_ = {shard.id, shard.name};
  findings_.copies.push_back({shard.primary, view_.name_of(shard.primary)});
  for (const NodeId node : shard.replicas) findings_.copies.push_back({node, view_.name_of(node)});
  from_.emplace();
  lists_keys_ = false;
}

/// Puts the current primary first. Returns false if the comparison cannot go on.
bool Comparison::follow_topology() {
  std::vector<CopyFindings>& copies = findings_.copies;
  const ShardInfo* shard = view_.topology->find_shard(findings_.id);
  if (shard == nullptr) {
    copies.clear();
    return false;
  }
  if (copies.empty()) restart(*shard);
  if (copies.front().id != shard->primary) {
    // The earlier ranges still count if they were equal on all copies, including the new primary.
    const auto next = std::ranges::find(copies, shard->primary, &CopyFindings::id);
    if (next != copies.end() && next->is_sound() && std::ranges::none_of(copies, &CopyFindings::is_bad)) {
      std::iter_swap(copies.begin(), next);
    } else if (++restarts_ <= kMaxComparisonRestarts) {
      restart(*shard);
    } else {
      copies.front().problem = "the shard changes its primary too often";
      return false;
    }
    wait_.restart();
  }
  std::erase_if(copies, [&](const CopyFindings& copy) { return !is_member(*shard, copy.id); });
  return true;
}

/// Hashes the next range on the primary and all active replicas, at one position.
Comparison::Replies Comparison::compare_range() {
  verify::Query query{.step = verify::Step::open,
                      .run = run_,
                      .from = from_.value_or(""),
                      .max_bytes = options_.range_bytes,
                      .lists_keys = lists_keys_};
  Replies opened = ask(active_replicas(), query);
  if (!opened.failures.empty()) return opened;
  for (const auto& answer : opened.answers) {
    if (answer && !answer->end.empty() && (query.to.empty() || answer->end < query.to))
      query.to = answer->end;
  }
  query.step = verify::Step::read;
  Replies read = ask({0}, query);
  std::optional<verify::Answer>& expected = read.answers.front();
  if (!expected) return read;
  query.step = verify::Step::finish;
  query.to = expected->end;
  query.at = expected->at;
  Replies range = await_replicas(query);
  range.answers.front() = std::move(expected);
  return range;
}

/// Waits as long as the replicas that have not reached query.at come closer.
Comparison::Replies Comparison::await_replicas(const verify::Query& query) {
  Replies range{std::vector<std::optional<verify::Answer>>(findings_.copies.size()), {}};
  std::vector<std::size_t> behind = active_replicas();
  for (std::chrono::milliseconds pause{1};; pause = std::min(2 * pause, kMaxCatchUpPause)) {
    Replies replies = ask(behind, query);
    if (!replies.failures.empty()) return replies;
    for (const std::size_t copy : std::exchange(behind, {})) {
      std::optional<verify::Answer>& last = range.answers[copy];
      std::optional<verify::Answer>& answer = replies.answers[copy];
      if (!answer) continue;
      if (answer->at != query.at) {
        behind.push_back(copy);
        if (last && last->at < answer->at) wait_.restart();
      }
      last = std::move(answer);
    }
    if (behind.empty() || is_stalled()) break;
    wait_.pause(pause);
  }
  for (const std::size_t copy : behind)
    range.failures.push_back({copy, {Errc::unavailable, "it is behind the primary and is not catching up"}});
  return range;
}

/// Moves on to the next range. If the hashes differ, the same range is compared again with its keys.
void Comparison::take(const Replies& range) {
  const auto& expected = range.answers.front();
  if (!expected) return;
  const bool differs = std::ranges::any_of(
      range.answers, [&](const auto& answer) { return answer && answer->hash != expected->hash; });
  const bool is_settled = !differs || lists_keys_;
  lists_keys_ = differs;
  for (std::size_t i = 0; i < range.answers.size() && is_settled; ++i) {
    const auto& answer = range.answers[i];
    if (!answer) continue;
    CopyFindings& copy = findings_.copies[i];
    copy.damaged.insert(answer->damaged.begin(), answer->damaged.end());
    copy.hash += answer->hash;
    if (answer->hash != expected->hash) note_differences(*expected, *answer, findings_.copies.front(), copy);
  }
  if (is_settled) {
    findings_.epoch = expected->at.epoch;
    findings_.keys += expected->user_keys;
    findings_.bytes += expected->bytes;
    from_ = expected->end.empty() ? std::nullopt : std::optional(expected->end);
  }
  options_.on_range(is_settled ? expected->user_keys : 0, expected->bytes);
  wait_.restart();
}

/// Such as in the log or the expiry index. A copy may have been repaired since the view was taken.
void Comparison::add_known_damage() {
  const auto damage_of = [&](const CopyFindings& copy) {
    const MemberStatus* status = view_.member(copy.id, findings_.id);
    return status == nullptr ? std::string() : status->damage;
  };
  if (std::ranges::all_of(findings_.copies, &std::string::empty, damage_of)) return;
  if (auto view = look_at_cluster(client_)) view_ = std::move(*view);
  for (CopyFindings& copy : findings_.copies) {
    if (copy.damage.empty()) copy.damage = damage_of(copy);
  }
}

/// Reads the rest of a replica alone, up to its first damage.
void Comparison::search_for_damage(std::size_t replica) {
  CopyFindings& copy = findings_.copies[replica];
  verify::Query query{.run = run_, .from = from_.value_or(""), .max_bytes = options_.range_bytes};
  wait_.restart();
  while (!is_stalled()) {
    const ShardInfo* shard = view_.topology->find_shard(findings_.id);
    if (shard == nullptr || !is_member(*shard, copy.id)) return;
    // It may take over from the damaged primary meanwhile.
    query.step = shard->primary == copy.id ? verify::Step::read : verify::Step::open;
    const Replies replies = ask({replica}, query);
    if (const auto& answer = replies.answers[replica]) {
      copy.damaged.insert(answer->damaged.begin(), answer->damaged.end());
      options_.on_range(answer->user_keys, answer->bytes);
      if (answer->end.empty()) return;
      query.from = answer->end;
      wait_.restart();
    } else if (const Error& error = replies.failures.front().error; error.code == Errc::corrupt) {
      copy.damage = copy.problem = error.message;
      return;
    } else {
      wait_.pause(kComparisonRetryPause);
      if (auto view = look_at_cluster(client_)) view_ = std::move(*view);
    }
  }
}

/// Refreshes the topology, and gives up the copies that have failed for good or for too long.
Result<void> Comparison::recover(const std::vector<Failure>& failures) {
  const bool has_waited_enough = is_stalled();
  for (const Failure& failure : failures) {
    const Errc code = failure.error.code;
    if (code == Errc::forbidden || code == Errc::unauthenticated) return failure.error;
  }
  wait_.pause(kComparisonRetryPause);
  if (auto view = look_at_cluster(client_)) view_ = std::move(*view);
  const ShardInfo* shard = view_.topology->find_shard(findings_.id);
  if (shard == nullptr || shard->primary != findings_.copies.front().id) return {};
  for (const auto& [index, error] : failures) {
    CopyFindings& copy = findings_.copies[index];
    const bool is_lasting = error.code == Errc::bad_request || error.code == Errc::wrong_version ||
                            error.code == Errc::corrupt || error.code == Errc::io_error;
    const bool is_silent = !view_.answers_at(copy.id);
    if (!is_lasting && !has_waited_enough && !(is_silent && silent_.contains(copy.id))) continue;
    if (is_silent) silent_.insert(copy.id);
    if (error.code == Errc::corrupt) copy.damage = error.message;
    copy.problem = is_silent ? "the node is unreachable" : error.message;
    wait_.restart();
  }
  return {};
}

std::vector<std::size_t> Comparison::active_replicas() const {
  std::vector<std::size_t> replicas;
  for (std::size_t i = 1; i < findings_.copies.size(); ++i) {
    if (findings_.copies[i].problem.empty()) replicas.push_back(i);
  }
  return replicas;
}

Comparison::Replies Comparison::ask(const std::vector<std::size_t>& copies, const verify::Query& query) {
  std::vector<MaintenanceCall> calls;
  calls.reserve(copies.size());
  for (const std::size_t copy : copies) calls.push_back(call(findings_.id, findings_.copies[copy].id, query));
  const auto results = client_.maintain(std::move(calls));
  Replies replies{std::vector<std::optional<verify::Answer>>(findings_.copies.size()), {}};
  for (std::size_t i = 0; i < copies.size(); ++i) {
    auto answer = results[i] ? verify::decode_answer(*results[i]) : results[i].error();
    if (answer) {
      replies.answers[copies[i]] = std::move(*answer);
    } else {
      replies.failures.push_back({copies[i], answer.error()});
    }
  }
  return replies;
}

MaintenanceCall Comparison::call(ShardId shard, NodeId node, const verify::Query& query) const {
  return {view_.topology->find_node(node)->rpc,
          {shard, rpc::Service::verify, verify::encode(query)},
          query.step == verify::Step::read ? ReadMode::linearizable : ReadMode::replica};
}

}  // namespace dkv::cli
