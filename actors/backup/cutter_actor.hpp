// Runs the barrier of a backup's cut, so that commits pause for a round trip between nodes, however far away
// the command is. It only collects the primaries' answers; the command judges them. See README.md.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "actors/backup/cut_rules.hpp"
#include "actors/runtime/actor.hpp"
#include "messages/admin/backup.hpp"

namespace dkv {

/// One per node. It must run on the first request thread, to which the replies to its calls return.
class CutterActor : public Actor {
 public:
  /// `process`: different in every run.
  CutterActor(Address self, std::uint64_t process, const CutRules& rules)
      : self_(self), process_(process), rules_(rules) {}

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

 private:
  struct Cut {
    CallPtr call;
    backup::CutPlan plan;
    TopologyPtr topology;
    backup::CutReport report{};
    /// The index of each shard that has yet to answer, by the id of its request.
    std::map<std::uint64_t, std::size_t> awaited_marks{};
    std::map<std::uint64_t, std::size_t> awaited_checks{};
    bool is_checking = false;
    TimePoint deadline{};  // of the marks, and then of the checks
  };

  void begin(CallPtr call, TimePoint now, Effects& out);
  Result<backup::CutPlan> admit(const rpc::Request& request) const;
  void send_check(Cut& cut, std::size_t index, Effects& out);
  std::uint64_t ask(const ShardInfo& shard, const backup::Query& query, Effects& out);
  void take(const peer::CutReply& reply, Effects& out);
  bool advance(Cut& cut, TimePoint now, Effects& out);

  void forward_to_primary(const Address& from, peer::CutRequest request, Effects& out);
  void return_answer(const Call& call, Effects& out);

  Address self_;
  std::uint64_t process_;
  CutRules rules_;
  TopologyPtr topology_;
  std::uint64_t last_id_ = 0;  // of cuts, requests and calls
  std::map<std::uint64_t, Cut> cuts_;
  /// For each call to a primary of this node: who has asked, and the reply so far.
  std::map<std::uint64_t, std::pair<Address, peer::CutReply>> forwarded_;
};

}  // namespace dkv
