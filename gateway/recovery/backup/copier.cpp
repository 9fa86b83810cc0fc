#include "gateway/recovery/backup/copier.hpp"

#include <algorithm>
#include <utility>

#include "gateway/recovery/backup/chain_reader.hpp"
#include "messages/admin/backup.hpp"

namespace dkv::backup {

namespace {

// Each shard that merges stubs holds a chunk of its earlier base, so this bounds the memory.
constexpr std::size_t kMaxMergingShards = 3;

rpc::Maintenance call_of(ShardId shard, const Query& query) {
  return {shard, rpc::Service::backup, encode(query)};
}

/// Repeating the request cannot help.
std::optional<Error> fatal_error(const Result<std::string>& answer) {
  if (answer) return std::nullopt;
  const Errc code = answer.error().code;
  if (code == Errc::bad_request || code == Errc::forbidden || code == Errc::unauthenticated)
    return answer.error();
  return std::nullopt;
}

Result<std::string> result_of_step(const CutAnswer& answer) {
  if (answer.code != Errc::ok) return Error{answer.code, answer.bytes};
  return answer.bytes;
}

}  // namespace

Copier::Copier(ChainSink& sink, TopologyPtr topology, const std::vector<ChainEnd>& stored, Options options)
    : sink_(sink), options_(options) {
  for (const ChainEnd& end : stored)
    chains_[end.shard] =
        std::make_unique<ChainReader>(sink_, end.shard, end, options_.chunk_bytes, options_.rules);
  set_topology(std::move(topology));
}

Copier::~Copier() = default;

void Copier::set_topology(TopologyPtr topology) {
  if (topology_ && topology->version == topology_->version && topology->change == topology_->change) return;
  topology_ = std::move(topology);
  runner_.prefer_nodes();
  std::size_t changes = std::erase_if(
      chains_, [&](const auto& entry) { return topology_->find_shard(entry.first) == nullptr; });
  for (const ShardInfo& shard : topology_->shards) {
    if (chains_.contains(shard.id)) continue;
    chains_[shard.id] = std::make_unique<ChainReader>(sink_, shard.id, std::nullopt, options_.chunk_bytes,
                                                      options_.rules, options_.prefix);
    ++changes;
  }
  if (changes == 0) return;
  phase_ = Phase::copying;
  std::erase_if(failing_, [&](ShardId shard) { return !chains_.contains(shard); });
}

void Copier::request_cut() { wants_cut_ = true; }

void Copier::request_log() { wants_log_ = true; }

void Copier::renew_bases() {
  for (const auto& [shard, chain] : chains_) chain->renew_base();
}

bool Copier::is_urgent() const { return phase_ == Phase::checking; }

bool Copier::is_ending_cut() const { return phase_ == Phase::checking || phase_ == Phase::delegated; }

// ---- calls

std::vector<rpc::Maintenance> Copier::next_calls(bool may_delegate) {
  if (phase_ == Phase::copying && may_cut()) {
    phase_ = Phase::marking;
    cut_ = {topology_, {}};
    checked_ = 0;
    cut_failure_.reset();
    if (const auto runner = may_delegate ? runner_.choose(*topology_) : std::nullopt) {
      phase_ = Phase::delegated;
      asked_ = {*runner};
      return {delegated_cut(*runner)};
    }
  }
  auto calls = phase_ == Phase::marking || phase_ == Phase::checking ? cut_calls() : data_calls();
  asked_.clear();
  for (const rpc::Maintenance& call : calls) asked_.push_back(call.shard);
  return calls;
}

/// A mark pauses the other shards, so none is set while a shard is known to fail.
bool Copier::may_cut() const {
  return wants_cut_ && failing_.empty() &&
         std::all_of(chains_.begin(), chains_.end(), [&](const auto& entry) {
           return (entry.second->has_base() || !options_.rules.to_last_chunk) && !entry.second->is_behind();
         });
}

std::vector<rpc::Maintenance> Copier::data_calls() {
  const auto any = [&](bool (ChainReader::*holds)() const) {
    return std::any_of(chains_.begin(), chains_.end(), [&](const auto& entry) {
      return !failing_.contains(entry.first) && (*entry.second.*holds)();
    });
  };
  const bool wants_log = std::exchange(wants_log_, false);
  if (!wants_cut_ && !wants_log && failing_.empty() && !any(&ChainReader::is_reading_base)) return {};
  // A silent shard delays its whole round, so it waits while others have log to catch up on.
  const bool skips_failing = any(&ChainReader::is_behind);
  auto merging =
      static_cast<std::size_t>(std::count_if(chains_.begin(), chains_.end(), [&](const auto& entry) {
        return !failing_.contains(entry.first) && entry.second->is_merging();
      }));
  std::vector<rpc::Maintenance> calls;
  auto chain = chains_.upper_bound(last_served_);
  for (std::size_t i = 0; i < chains_.size() && calls.size() < kMaxShardsPerRound; ++i, ++chain) {
    if (chain == chains_.end()) chain = chains_.begin();
    last_served_ = chain->first;
    if (skips_failing && failing_.contains(chain->first)) continue;
    if (chain->second->waits_to_merge() && merging < kMaxMergingShards) {
      chain->second->allow_merge();
      ++merging;
    }
    if (chain->second->waits_to_merge() && !chain->second->has_base()) continue;
    Query query = chain->second->next_query(options_.id, awaited_mark(chain->first));
    query.state = chain->second->guard().state();
    calls.push_back(call_of(chain->first, query));
  }
  return calls;
}

std::optional<Position> Copier::awaited_mark(ShardId shard) const {
  if (phase_ != Phase::collecting) return std::nullopt;
  return std::find_if(cut_.shards.begin(), cut_.shards.end(),
                      [&](const ShardCut& one) { return one.shard == shard; })
      ->mark;
}

/// B2: all shards are marked in one round, and checked in the next.
std::vector<rpc::Maintenance> Copier::cut_calls() {
  std::vector<rpc::Maintenance> calls;
  if (phase_ == Phase::marking) {
    const std::size_t end = options_.rules.marks_first ? cut_.topology->shards.size() : checked_ + 1;
    for (std::size_t i = checked_; i < end; ++i) {
      const ShardId shard = cut_.topology->shards[i].id;
      calls.push_back(call_of(shard, {options_.id, MarkQuery{}, chains_.at(shard)->guard().state()}));
    }
    return calls;
  }
  for (std::size_t i = checked_; i < cut_.shards.size(); ++i) {
    const ShardCut& marked = cut_.shards[i];
    Query check{options_.id, CheckQuery{marked.mark, cut_.topology->version}};
    // Another history may have a topology with the same version.
    check.state = cut_.topology->find_shard(marked.shard)->change;
    calls.push_back(call_of(marked.shard, check));
  }
  return calls;
}

rpc::Maintenance Copier::delegated_cut(ShardId runner) const {
  CutPlan plan{options_.id, cut_.topology->version};
  for (const ShardInfo& shard : cut_.topology->shards)
    plan.shards.push_back({shard.id, chains_.at(shard.id)->guard().state(), shard.change});
  return {runner, rpc::Service::cut, encode(plan)};
}

std::vector<rpc::Maintenance> Copier::completion_calls(std::uint64_t unix_ms) const {
  std::vector<rpc::Maintenance> calls;
  calls.reserve(chains_.size());
  for (const auto& [shard, chain] : chains_)
    calls.push_back(call_of(shard, {options_.id, Completed{unix_ms}}));
  return calls;
}

// ---- answers

Result<Copier::Round> Copier::on_answers(std::vector<Result<std::string>> answers) {
  DKV_ASSERT(answers.size() == asked_.size());
  Round round;
  const auto taken =
      phase_ == Phase::delegated ? take_report(answers[0], round) : take_answers(std::move(answers), round);
  if (!taken) return taken.error();
  return round;
}

/// Takes the two rounds that a node has run, as if they were the command's own.
Result<void> Copier::take_report(const Result<std::string>& answer, Round& round) {
  const std::vector<ShardInfo>& shards = cut_.topology->shards;
  auto report = answer ? decode_cut_report(*answer) : answer.error();
  if (report && report->marks.size() != shards.size())
    report = Error{Errc::internal, "the report of the cut has the wrong number of shards"};
  if (!report) {
    cut_failure_ = about(asked_[0], report.error());
    failing_.insert(asked_[0]);  // its next query shows whether the error is fatal
    take_checks({}, round);
    return {};
  }
  std::vector<Result<std::string>> marks;
  std::map<ShardId, Result<std::string>> check_of;
  asked_.clear();
  for (std::size_t i = 0; i < shards.size(); ++i) {
    asked_.push_back(shards[i].id);
    marks.push_back(result_of_step(report->marks[i]));
    check_of.emplace(shards[i].id, result_of_step(report->checks[i]));
  }
  phase_ = Phase::marking;
  if (auto taken = take_answers(std::move(marks), round); !taken || phase_ != Phase::checking) return taken;
  std::vector<Result<std::string>> checks;
  asked_.clear();
  for (const ShardCut& marked : cut_.shards) {
    asked_.push_back(marked.shard);
    checks.push_back(check_of.at(marked.shard));
  }
  return take_answers(std::move(checks), round);
}

Result<void> Copier::take_answers(std::vector<Result<std::string>> answers, Round& round) {
  check_histories(answers, round);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (const auto fatal = fatal_error(answers[i])) return about(asked_[i], *fatal);
  }
  if (phase_ == Phase::marking) {
    take_marks(answers, round);
  } else if (phase_ == Phase::checking) {
    take_checks(answers, round);
  } else {
    return take_data(answers, round);
  }
  return {};
}

void Copier::check_histories(std::vector<Result<std::string>>& answers, Round& round) {
  for (std::size_t i = 0; i < answers.size(); ++i) {
    ChainReader& chain = *chains_.at(asked_[i]);
    if (chain.guard().take(answers[i])) continue;
    chain.leave_history();
    round.restarted.push_back(asked_[i]);
    round.diverged.push_back(asked_[i]);
  }
}

Result<void> Copier::take_data(std::vector<Result<std::string>>& answers, Round& round) {
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const ShardId shard = asked_[i];
    const auto step = answers[i] ? chains_.at(shard)->on_answer(*answers[i])
                                 : ChainReader::Step{.setback = answers[i].error()};
    if (!step) return step.error();
    if (step->setback) {
      round.setback = about(shard, *step->setback);
      failing_.insert(shard);
      continue;
    }
    failing_.erase(shard);
    round.bytes += answers[i]->size();
    round.records += step->records;
    if (step->restarted) round.restarted.push_back(shard);
  }
  if (!round.restarted.empty()) phase_ = Phase::copying;
  if (phase_ == Phase::collecting) finish_cut(round);
  return {};
}

/// A failed cut is still checked, because that ends the pause of the shards that were marked.
void Copier::take_marks(const std::vector<Result<std::string>>& answers, Round& round) {
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const auto marked = answers[i] ? decode_marked(*answers[i]) : answers[i].error();
    if (marked) {
      cut_.shards.push_back({asked_[i], {}, marked->mark, marked->clock_ms});
    } else {
      cut_failure_ = about(asked_[i], marked.error());
      failing_.insert(asked_[i]);
    }
  }
  phase_ = Phase::checking;
  if (cut_.shards.size() == checked_) take_checks({}, round);
}

void Copier::take_checks(const std::vector<Result<std::string>>& answers, Round& round) {
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (answers[i]) continue;
    if (!cut_failure_) cut_failure_ = about(asked_[i], answers[i].error());
    failing_.insert(asked_[i]);
  }
  checked_ = cut_.shards.size();
  round.setback = cut_failure_;
  if (cut_failure_) {
    runner_.on_failure();
    phase_ = Phase::copying;
  } else {
    runner_.on_success();
    phase_ = checked_ == chains_.size() ? Phase::collecting : Phase::marking;
  }
}

void Copier::finish_cut(Round& round) {
  const Rules& rules = options_.rules;
  for (const ShardCut& cut : cut_.shards) {
    const ChainReader& chain = *chains_.at(cut.shard);
    if (!chain.has_base() || (rules.log_has_mark && !chain.has_passed(cut.mark))) return;
  }
  phase_ = Phase::copying;
  for (ShardCut& cut : cut_.shards) {
    const ChainReader& chain = *chains_.at(cut.shard);
    if ((rules.log_has_mark && !chain.contains(cut.mark)) ||
        (rules.to_last_chunk && cut.mark < chain.last_chunk())) {
      round.setback = about(cut.shard, {Errc::unavailable, "its primary changed during the cut"});
      failing_.insert(cut.shard);
      return;
    }
    cut.base_start = chain.base_start();
  }
  for (const auto& [shard, chain] : chains_) chain->on_point();
  wants_cut_ = false;
  round.point = std::move(cut_);
}

Error Copier::about(ShardId shard, const Error& error) const {
  return {error.code, "shard " + topology_->find_shard(shard)->name + ": " + error.message};
}

}  // namespace dkv::backup
