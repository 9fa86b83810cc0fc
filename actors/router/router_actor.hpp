// The router actor: one per request thread. It hashes keys, hands a request to the local member
// that it is for, and tells where the rest lives (Errc::moved). A request for one local shard, the common
// case, is handed on whole and answered by the member; one whose keys are spread is split, and its parts'
// results are put together here, in the order they were asked for.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "messages/limits.hpp"
#include "topology/slot_table.hpp"

namespace dkv {

class RouterActor : public Actor {
 public:
  /// Of an operator's requests, those that wait for their outcome; past this they are refused as overloaded.
  static constexpr std::size_t kMaxControls = 64;

  /// The functions must not wait.
  RouterActor(Address self, std::size_t max_value_bytes, std::function<DiskHealth()> disk_health = {},
              std::function<std::vector<NodeCondition>()> problems = {},
              std::function<std::vector<QuotaStatus>()> quotas = {},
              std::function<HealStatus()> healing = {},
              std::function<NodeHealth(TimePoint)> health = {});

  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;

 private:
  /// Per shard, what every operation needs to know of it.
  struct Place {
    enum class Local : std::uint8_t { none, primary, replica } local = Local::none;
    std::shared_ptr<const Moved> moved;
    std::size_t index = 0;  // in local_shards_
  };
  /// A call in parts. Its reply collects their results.
  struct Gathering {
    CallPtr call;
    std::size_t open_parts = 0;
    std::size_t room = kMaxReplyValueBytes;  // for values, of all parts together
    std::shared_ptr<Session> session{};      // where it was asked for: what the parts have shown
    std::list<CallPtr> unsent{};             // each waits for the replies to all sent parts
  };
  struct StatusGathering {
    CallPtr call;
    NodeStatus status;
    std::size_t open_parts = 0;
  };

  void handle(TopologyChanged message, Effects& out);
  void handle(ClientRequest&& message, Effects& out);
  void handle(ClientReply&& message, Effects& out);
  void handle(StatusReport message, Effects& out);
  void handle(RegisterReport message, Effects& out);
  void handle(ControlReport message, Effects& out);
  /// What is for members only never comes here.
  template <class Other>
  void handle(const Other&, Effects&) {}

  void on_member_started(ShardId shard, std::uint64_t version);
  bool has_left(ShardId shard, std::uint64_t started_version) const;
  void learn_places();
  Result<void> admit(const rpc::Request& request, const Operation& operation) const;
  std::string encoded_topology_for(const rpc::Request& request) const;
  void route(CallPtr&& call, Effects& out);
  void route_atomic(CallPtr&& call, Effects& out);
  void route_scan(CallPtr&& call, Effects& out);
  void forward(ShardId shard, CallPtr&& call, Effects& out);
  void route_to(ShardId shard, CallPtr&& call, Effects& out);
  void split(CallPtr&& call, Effects& out);
  std::vector<CallPtr> make_parts(Call& whole, std::span<const Operation> operations,
                                  const std::set<std::string_view>& ordered_keys) const;
  void send_next_part(Gathering& gathering, Effects& out);
  void query_status(CallPtr&& call, Effects& out);
  void finish_part(std::map<std::uint64_t, StatusGathering>::iterator gathering, Effects& out);
  void control(CallPtr&& call, Effects& out);
  std::optional<Error> why_not(const rpc::Control& control) const;
  const Place& place_of(const Operation& operation) const;
  static bool serves(const Place& place, const Operation& operation, ReadMode read);
  Address member(ShardId shard) const { return {self_.node, Role::member, shard}; }
  void reply(CallPtr&& call, decltype(rpc::Reply::body) body, Effects& out);

  Address self_;
  std::string name_;  // of this node; the topology no longer has it once the node is removed
  std::size_t max_value_bytes_;
  std::function<DiskHealth()> disk_health_;
  std::function<std::vector<NodeCondition>()> problems_;
  std::function<std::vector<QuotaStatus>()> quotas_;
  std::function<HealStatus()> healing_;
  std::function<NodeHealth(TimePoint)> health_;
  TimePoint now_{};  // of the current message
  TopologyPtr topology_;
  std::string encoded_topology_;
  std::map<ShardId, Place> places_;
  SlotTable<const Place*> place_of_slot_;
  std::vector<ShardId> local_shards_;
  /// Those that run, each with the version of the topology that it started with. A new copy is in the
  /// topology before it runs.
  std::map<ShardId, std::uint64_t> members_;
  std::map<std::uint64_t, Gathering> gatherings_;
  std::map<std::uint64_t, StatusGathering> status_gatherings_;
  std::map<std::uint64_t, CallPtr> controls_;  // operators' requests
  std::uint64_t next_token_ = 1;
};

}  // namespace dkv
