// Exchanges the sums under each quota with the other nodes, in rounds. A round ends when every node with a
// primary has acknowledged it. Without quotas it sends nothing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "actors/quota/quota_options.hpp"
#include "actors/runtime/actor.hpp"

namespace dkv {

class QuotaActor : public Actor {
 public:
  /// It shares the ledger with the node's primaries, none of which may run yet.
  QuotaActor(Address self, std::uint64_t process, const QuotaOptions& options);

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override { return wake_at_; }
  const QuotaLedger& ledger() const { return *ledger_; }

 private:
  struct Peer {
    std::uint64_t process = 0;  // these two name its last report
    std::uint64_t serial = 0;
    std::uint64_t acknowledged = 0;  // the last report of this node that it has
    TimePoint deaf_at{};             // unless it acknowledges another one
    bool has_asked = false;
  };

  void on_report(NodeId from, const peer::QuotaReport& report, TimePoint now);
  void update_peers(TimePoint now);
  void end_round_if_acknowledged(TimePoint now);
  void begin_regular_report(TimePoint now);
  void send_reports(bool begins_round, bool is_regular, TimePoint now, Effects& out);

  Address self_;
  std::uint64_t process_;
  std::shared_ptr<QuotaLedger> ledger_;
  std::map<NodeId, Peer> peers_;
  std::uint64_t serial_ = 0;
  std::uint64_t round_ = 0;         // the serial of the open round's first report; 0: there is none
  std::uint64_t last_regular_ = 0;  // the serial of the last regular report
  std::uint64_t active_since_ = 0;  // of the one before; every account that has changed since is active
  TimePoint next_round_at_{};       // at the earliest
  TimePoint next_report_at_{};
  TimePoint wake_at_ = kNever;
  TopologyPtr topology_;  // of peers_
};

}  // namespace dkv
