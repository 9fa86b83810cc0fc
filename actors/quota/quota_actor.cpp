#include "actors/quota/quota_actor.hpp"

#include <algorithm>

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
  peer.process = report.process;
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
  std::set<ShardId> woken = ledger_->review();
  const bool is_regular = now >= next_report_at_;
  const bool begins = round_ == 0 && (is_regular || (context.is_report_due && now >= next_round_at_));
  if (begins) {
    round_ = serial_ + 1;
    ledger_->begin_round(round_);
  }
  send_reports(begins || is_regular, now, out);
  if (begins && !context.has_peers) {
    end_round_if_acknowledged(now);
    woken.merge(ledger_->review());
  }
  for (const ShardId shard : woken) out.send({self_.node, Role::member, shard}, QuotaChanged{});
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

void QuotaActor::send_reports(bool to_all, TimePoint now, Effects& out) {
  if (!to_all && std::ranges::none_of(peers_, [](const auto& peer) { return peer.second.has_asked; })) return;
  const std::string sums = peer::encode_sums(ledger_->local_sums());
  ++serial_;
  for (auto& [node, peer] : peers_) {
    if (!std::exchange(peer.has_asked, false) && !to_all) continue;
    const bool asks = peer.acknowledged < round_;  // also in an answer, which may overtake the question
    out.send({node, Role::quota, {}},
             peer::QuotaReport{process_, serial_, peer.process, peer.serial, asks, sums});
  }
  if (!to_all) return;
  next_report_at_ = now + kReportInterval;
  next_round_at_ = now + kRoundPause + static_cast<Duration::rep>(sums.size()) * kPausePerReportByte;
}

}  // namespace dkv
