#include "actors/quota/quota_actor.hpp"

#include <algorithm>
#include <utility>

#include "actors/quota/quota_ledger.hpp"

namespace dkv {

namespace {
// Reports leave at least so often, which also repeats lost ones.
constexpr Duration kReportInterval = 200ms;
// These limit the work that a fast writer causes: the pause between rounds grows with the report.
constexpr Duration kRoundPause = 2ms;
constexpr Duration kPausePerReportByte = 500ns;
}  // namespace

QuotaActor::QuotaActor(Address self, std::uint64_t process, const QuotaOptions& options)
    : self_(self), process_(process), ledger_(options.ledger) {
  ledger_->context().self = self.node;
  ledger_->context().rules = options.rules;
}

void QuotaActor::on_message(Envelope&& envelope, TimePoint now, Effects&) {
  const auto lock = ledger_->lock(now);
  if (const auto* changed = std::get_if<TopologyChanged>(&envelope.message)) {
    ledger_->learn(changed->topology);
    update_peers(now);
  } else if (const auto* report = std::get_if<peer::QuotaReport>(&envelope.message)) {
    on_report(envelope.from.node, *report, now);
  }
}

void QuotaActor::update_peers(TimePoint now) {
  topology_ = ledger_->context().topology;
  if (ledger_->accounts().empty()) return peers_.clear();
  const Topology& topology = *topology_;
  std::erase_if(peers_, [&](const auto& peer) { return topology.find_node(peer.first) == nullptr; });
  for (const NodeInfo& node : topology.nodes) {
    if (node.id != self_.node) peers_.try_emplace(node.id, Peer{.deaf_at = now + kQuotaSilence});
  }
}

void QuotaActor::on_report(NodeId from, const peer::QuotaReport& report, TimePoint now) {
  const auto found = peers_.find(from);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  if (report.process == peer.process && report.serial <= peer.serial) return;
  const auto sums = peer::decode_sums(report.sums);
  if (!sums) return;
  ledger_->on_report(from, report.serial, *sums);
  if (std::exchange(peer.process, report.process) != report.process) peer.acknowledged = 0;
  peer.serial = report.serial;
  peer.has_asked = peer.has_asked || report.asks;
  if (report.seen_process != process_ || report.seen_serial <= peer.acknowledged) return;
  peer.acknowledged = report.seen_serial;
  peer.deaf_at = now + kQuotaSilence;
}

void QuotaActor::on_turn_end(TimePoint now, Effects& out) {
  const auto lock = ledger_->lock(now);
  const QuotaContext& context = ledger_->context();
  if (topology_ != context.topology) update_peers(now);  // a primary has got it first
  wake_at_ = kNever;
  if (ledger_->accounts().empty()) return;
  end_round_if_acknowledged(now);
  const bool is_regular = now >= next_report_at_;
  if (is_regular) begin_regular_report(now);
  for (const ShardId shard : ledger_->review(is_regular ? ledger_->accounts() : ledger_->active_accounts()))
    out.send({self_.node, Role::member, shard}, QuotaChanged{});
  const bool begins = round_ == 0 && (is_regular || (context.is_report_due && now >= next_round_at_));
  if (begins) {
    round_ = serial_ + 1;
    ledger_->begin_round();
  }
  send_reports(begins, is_regular, now, out);
  if (begins && !context.has_peers) end_round_if_acknowledged(now);
  const bool is_round_due = round_ == 0 && context.is_report_due;
  wake_at_ = is_round_due ? std::min(next_round_at_, next_report_at_) : next_report_at_;
}

void QuotaActor::end_round_if_acknowledged(TimePoint now) {
  bool has_peers = false;
  bool is_acknowledged = true;
  for (const NodeId node : ledger_->writers()) {
    const auto peer = peers_.find(node);
    if (peer == peers_.end() || now >= peer->second.deaf_at) continue;
    has_peers = true;
    is_acknowledged = is_acknowledged && peer->second.acknowledged >= round_;
  }
  ledger_->context().has_peers = has_peers;
  if (round_ == 0 || !is_acknowledged) return;
  round_ = 0;
  ledger_->end_round();
}

void QuotaActor::begin_regular_report(TimePoint now) {
  ledger_->retire_idle_accounts();
  active_since_ = std::exchange(last_regular_, serial_ + 1);
  next_report_at_ = now + kReportInterval;
}

/// Q10: a report leaves out the idle quotas only for a node that has their sums.
void QuotaActor::send_reports(bool begins_round, bool is_regular, TimePoint now, Effects& out) {
  std::string all_sums;
  std::string active_sums;
  ++serial_;
  for (auto& [node, peer] : peers_) {
    const bool is_due = is_regular || (begins_round && now < peer.deaf_at);
    if (!std::exchange(peer.has_asked, false) && !is_due) continue;
    const bool needs_all =
        is_regular || (peer.acknowledged < active_since_ && ledger_->context().rules.whole_reports);
    std::string& sums = needs_all ? all_sums : active_sums;
    if (sums.empty())
      sums = peer::encode_sums(
          ledger_->local_sums(needs_all ? ledger_->accounts() : ledger_->active_accounts()));
    const bool asks = peer.acknowledged < round_;  // also in an answer, which may overtake the question
    out.send({node, Role::quota, {}},
             peer::QuotaReport{process_, serial_, peer.process, peer.serial, asks, sums});
  }
  const auto bytes = static_cast<Duration::rep>(std::max(all_sums.size(), active_sums.size()));
  if (begins_round) next_round_at_ = now + kRoundPause + bytes * kPausePerReportByte;
}

}  // namespace dkv
