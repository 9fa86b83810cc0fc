// Three primaries without replicas, their logs, and the network between them, all under a test's control.
// A key's first letter, a, b or c, is the name of the shard that owns it at first.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <gtest/gtest.h>
#include <map>
#include <memory>
#include <set>

#include "actors/primary/primary_actor.hpp"
#include "actors/store/memory_store.hpp"

namespace dkv::test {

class ThreeShards : public ::testing::Test {
 protected:
  using Kind = TransactionStep::Kind;
  using Operations = std::vector<Operation>;
  static constexpr std::size_t kA = 0, kB = 1, kC = 2;

  /// Its keys, and the keys of content types, are not cached while `is_cold`.
  struct ColdStore : MemoryStore {
    std::size_t prefetch(std::span<const std::string_view>, std::size_t, Uncached* missing, Check) override {
      if (missing != nullptr && is_cold) missing->needed.push_back({0, 1});
      return 0;
    }
    bool is_cold = false;
  };
  struct Node {
    std::shared_ptr<ColdStore> store = std::make_shared<ColdStore>();
    CopyOptions copy{.has_readers = true};
    std::unique_ptr<PrimaryActor> primary;
    std::vector<AppendFrame> log;
    std::size_t synced = 0;  // frames
    bool syncs = true;
    std::vector<PagesLoaded> loading;
  };

  ThreeShards() {
    topology_.transactions = true;
    topology_.version = 1;
    for (std::uint32_t id = 1; id <= 3; ++id) {
      const std::string name(1, static_cast<char>('a' + id - 1));
      topology_.nodes.push_back({NodeId{id}, name, "", "", "", "", ""});
      topology_.shards.push_back({ShardId{id}, name, 1, NodeId{id}, {}, {}});
    }
    topology_.slots.fill(ShardId{1});
    for (const char shard : {'b', 'c'}) {
      for (const char* rest : {"", "1", "2", "3", "/x", "/y"})
        topology_.slots[slot_of(shard + std::string(rest)).value] = ShardId{shard == 'b' ? 2U : 3U};
    }
    topology_.slots[slot_of("p/b").value] = ShardId{2};
    topology_.goal = topology_.slots;
    for (const std::size_t shard : {kA, kB, kC}) fail_over(shard);
  }

  static Address address_of(std::size_t shard) {
    const auto id = static_cast<std::uint32_t>(shard + 1);
    return {NodeId{id}, Role::member, ShardId{id}};
  }
  PrimaryActor& primary(std::size_t shard) { return *nodes_[shard].primary; }
  TransactionStatus status(std::size_t shard) { return primary(shard).status(now_).transactions; }

  /// Replaces the primary by one that has only the synced frames.
  void fail_over(std::size_t shard) {
    Node& node = nodes_[shard];
    node.log.resize(node.synced);
    node.syncs = true;
    const Position head = node.log.empty() ? Position{} : node.log.back().last;
    Inheritance from{ShardCopy(address_of(shard), node.store, node.copy), head, head, head.seq, {}, {}};
    for (const AppendFrame& frame : node.log) from.unapplied.push_back(frame.bytes);
    const Epoch epoch = topology_.shards[shard].epoch = Epoch{++topology_.version};
    from.topology = std::make_shared<Topology>(topology_);
    Effects out;
    node.primary = std::make_unique<PrimaryActor>(address_of(shard), std::move(from), PrimaryOptions{}, epoch,
                                                  std::vector<NodeId>{}, out);
    node.primary->set_lease(kNever);
    route(shard, out);
    announce();
  }
  /// Tells all primaries of topology_.
  void announce() {
    for (const std::size_t shard : {kA, kB, kC})
      queue_.push_back({{}, address_of(shard), TopologyChanged{std::make_shared<Topology>(topology_)}});
    settle();
  }
  /// Runs a migration until the source holds the key's slot and the destination has all of it.
  void hold(std::string_view key, std::size_t destination) {
    topology_.goal[slot_of(key).value] = address_of(destination).shard;
    topology_.placement = ++topology_.version;
    for (ShardInfo& shard : topology_.shards) shard.change = topology_.version;
    announce();
    for (int i = 0; i < 100 && !primary(destination).arrived(); ++i) pass(5ms);
    ASSERT_TRUE(primary(destination).arrived());
  }
  void change_owner(std::size_t destination) {
    topology_.slots = topology_.goal;
    ShardInfo& gainer = topology_.shards[destination];
    gainer.epoch = gainer.gained = Epoch{++topology_.version};
    for (ShardInfo& shard : topology_.shards) shard.change = topology_.version;
    Effects out;
    primary(destination).enter(gainer, out);
    route(destination, out);
    announce();
  }

  // Requests. Each has a connection of its own, unless it names one.

  static rpc::Request batch(Operations operations, std::uint64_t name = 0) {
    rpc::Request request;
    request.atomic = true;
    request.client_id = name != 0 ? 7 : 0;
    request.number = name;
    request.operations = std::move(operations);
    return request;
  }
  static rpc::Request plain(const Operation& operation) {
    rpc::Request request;
    request.operations = {operation};
    return request;
  }
  /// Returns the request's id.
  std::uint64_t ask(std::size_t shard, rpc::Request request, const std::string& connection = {}) {
    request.request_id = ++last_request_;
    queue_.push_back({{}, address_of(shard), ClientRequest{{0, connection}, std::move(request)}});
    settle();
    return last_request_;
  }
  bool is_answered(std::uint64_t id) const { return replies_.contains(id); }
  std::vector<OperationResult> results(std::uint64_t id) {
    const auto* all = std::get_if<std::vector<OperationResult>>(&replies_.at(id).body);
    return all != nullptr ? *all : std::vector<OperationResult>{};
  }
  /// The error of the request, or of its failed operation.
  Errc code(std::uint64_t id) {
    if (const auto* error = std::get_if<Error>(&replies_.at(id).body)) return error->code;
    for (const OperationResult& result : results(id)) {
      if (!is_answer(result.code) && result.code != Errc::aborted) return result.code;
    }
    return Errc::ok;
  }
  OperationResult read(std::string_view key) {
    return results(
               ask(topology_.owner_of(key).value - 1, plain({.key = key, .value = {}, .tells_type = true})))
        .at(0);
  }

  // Time and the network.

  /// Steps of this kind to this shard wait until resume().
  void delay(Kind kind, std::size_t to) { delays_.emplace(kind, address_of(to).shard); }
  void resume() {
    delays_.clear();
    for (Envelope& envelope : std::exchange(delayed_, {})) queue_.push_back(std::move(envelope));
    settle();
  }
  void pass(Duration time) {
    for (const TimePoint end = now_ + time; now_ < end; settle()) now_ += 5ms;
  }
  /// Lets every repeat and cleanup happen, and checks that no lock or record stays.
  void expect_nothing_stays() {
    pass(500ms);
    for (const std::size_t shard : {kA, kB, kC}) {
      EXPECT_EQ(status(shard).pending, 0U) << shard;
      EXPECT_EQ(primary(shard).copy().reserved().transactions()->size(), 0U) << shard;
    }
  }

  /// Runs turns until nothing more happens at this moment.
  void settle() {
    for (bool is_busy = true; is_busy;) {
      for (; !queue_.empty(); queue_.pop_front()) {
        const std::size_t shard = queue_.front().to.shard.value - 1;
        Effects out;
        if (nodes_[shard].primary) primary(shard).on_message(std::move(queue_.front()), now_, out);
        route(shard, out);
      }
      is_busy = false;
      for (const std::size_t shard : {kA, kB, kC}) is_busy |= nodes_[shard].primary && end_turn(shard);
    }
  }

  Topology topology_;
  std::array<Node, 3> nodes_;
  TimePoint now_ = TimePoint{} + 1000s;
  std::map<std::uint64_t, rpc::Reply> replies_;
  std::map<Kind, int> sent_;
  std::vector<Envelope> delayed_;
  std::deque<Envelope> queue_;

 private:
  bool end_turn(std::size_t shard) {
    Node& node = nodes_[shard];
    Effects out;
    node.primary->on_turn_end(now_, out);
    route(shard, out);
    if (node.syncs && std::exchange(node.synced, node.log.size()) != node.log.size())
      queue_.push_back({{}, address_of(shard), Durable{node.log.back().last}});
    if (!node.store->is_cold) {
      for (PagesLoaded& loaded : std::exchange(node.loading, {}))
        queue_.push_back({{}, address_of(shard), loaded});
    }
    return !queue_.empty() || node.primary->wake_at() == TimePoint{};
  }

  void route(std::size_t shard, Effects& out) {
    Node& node = nodes_[shard];
    for (auto& [to, message] : out.sends) {
      if (auto* reply = std::get_if<ClientReply>(&message)) {
        EXPECT_TRUE(replies_.emplace(reply->call->reply.request_id, reply->call->reply).second)
            << "answered twice";
      } else if (const auto* frame = std::get_if<AppendFrame>(&message)) {
        node.log.push_back(*frame);
      } else if (const auto* load = std::get_if<LoadPages>(&message)) {
        node.loading.push_back({load->token});
      } else if (const auto* wanted = std::get_if<ReadLog>(&message)) {
        LogRead read{wanted->token, LogReach::found, node.log.back().last, {}};
        for (const AppendFrame& logged : node.log)
          read.frames += logged.last > wanted->from ? *logged.bytes : "";
        queue_.push_back({{}, address_of(shard), std::move(read)});
      } else if (to.role == Role::member) {
        const auto* step = std::get_if<TransactionStep>(&message);
        if (step != nullptr) ++sent_[step->kind];
        const bool is_delayed = step != nullptr && delays_.contains({step->kind, to.shard});
        Envelope envelope{address_of(shard), to, std::move(message)};
        is_delayed ? delayed_.push_back(std::move(envelope)) : queue_.push_back(std::move(envelope));
      }
    }
  }

  std::set<std::pair<Kind, ShardId>> delays_;
  std::uint64_t last_request_ = 0;
};

}  // namespace dkv::test
