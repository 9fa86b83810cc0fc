// Runs operations of one kind, one after the other and in one thread: from the bytes of a request to those of
// its answer, through the same actors as in a node, with logs and stores in memory. Nothing waits and nothing
// depends on time, so its instructions can be counted (scripts/bench --check).
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "actors/log/log_actor.hpp"
#include "actors/primary/primary_actor.hpp"
#include "actors/replica/replica_actor.hpp"
#include "actors/router/router_actor.hpp"
#include "actors/runtime/memory_disk.hpp"
#include "actors/store/memory_store.hpp"
#include "gateway/common/program/decimal_option.hpp"
#include "messages/limits.hpp"

namespace dkv {
namespace {

constexpr ShardId kShard{1};
constexpr NodeId kFirst{1};
constexpr NodeId kSecond{2};
constexpr std::size_t kKeys = 1000;
constexpr std::size_t kBatchKeys = 64;
constexpr std::size_t kValueBytes = 100;

Address at(NodeId node, Role role) { return {node, role, role == Role::router ? ShardId{} : kShard}; }

TopologyPtr one_shard() {
  auto topology = std::make_shared<Topology>();
  topology->version = 1;
  topology->name = "operations";
  topology->nodes = {
      {kFirst, "first", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4", "127.0.0.1:5"},
      {kSecond, "second", "127.0.0.2:1", "127.0.0.2:2", "127.0.0.2:3", "127.0.0.2:4", "127.0.0.2:5"}};
  topology->shards = {{kShard, "shard", 1, kFirst, {kSecond}, {}}};
  topology->keepers = {{kFirst}};
  topology->slots.fill(kShard);
  return topology;
}

/// A shard's primary with what it needs around it, and a replica of it if that is wanted.
class Nodes {
 public:
  explicit Nodes(bool has_replica) : topology_(one_shard()) {
    add(at(kFirst, Role::router), std::make_unique<RouterActor>(at(kFirst, Role::router), kMaxValueBytes));
    add_log(kFirst);
    tell(at(kFirst, Role::router), TopologyChanged{topology_});
    tell(at(kFirst, Role::log), OpenLog{});
    const Address self = at(kFirst, Role::member);
    Inheritance nothing{ShardCopy(self, std::make_shared<MemoryStore>(), {}), {}, {}, {}, {}, topology_};
    auto primary = std::make_unique<PrimaryActor>(self, std::move(nothing), PrimaryOptions{}, Epoch{1},
                                                  std::vector<NodeId>{}, out_);
    primary->set_lease(kNever);
    if (has_replica) primary->count({kSecond});
    add(self, std::move(primary));
    spread(self);
    end_turn(self);
    if (has_replica) add_replica();
  }

  rpc::Reply ask(rpc::Request request) {
    now_ += 10us;
    reply_.reset();
    tell(at(kFirst, Role::router), ClientRequest{{0, "caller"}, std::move(request)});
    if (!reply_) return {0, Error{Errc::internal, "there was no answer"}};
    return std::move(*reply_);
  }

 private:
  struct Waiting {
    Address from, to;
    Message message;
  };

  void add(const Address& address, std::unique_ptr<Actor> actor) { actors_[address] = std::move(actor); }
  void add_log(NodeId node) {
    const Address self = at(node, Role::log);
    add(self,
        std::make_unique<LogActor>(self, std::make_unique<MemoryDisk>(), LogOptions{kShard, node.value}));
  }
  void add_replica() {
    add_log(kSecond);
    const Address self = at(kSecond, Role::member);
    add(self, std::make_unique<ReplicaActor>(self, std::make_shared<MemoryStore>(), CopyOptions{},
                                             ReplicaOptions{1, {}}));
    tell(self, TopologyChanged{topology_});
  }

  void tell(const Address& to, Message message) {
    waiting_.push_back({{}, to, std::move(message)});
    while (!waiting_.empty()) {
      Waiting next = std::move(waiting_.front());
      waiting_.pop_front();
      const auto actor = actors_.find(next.to);
      if (actor == actors_.end()) {
        if (auto* answer = std::get_if<ClientReply>(&next.message)) reply_ = std::move(answer->call->reply);
        continue;
      }
      actor->second->on_message({next.from, next.to, std::move(next.message)}, now_, out_);
      spread(next.to);
      end_turn(next.to);
    }
  }
  void end_turn(const Address& actor) {
    actors_.at(actor)->on_turn_end(now_, out_);
    spread(actor);
  }
  void spread(const Address& from) {
    for (auto& [to, message] : out_.sends) waiting_.push_back({from, to, std::move(message)});
    for (const FrameBytes& frame : out_.publications)
      waiting_.push_back({from, at(kSecond, Role::member), EventFrame{frame}});
    out_.clear();
  }

  TopologyPtr topology_;
  std::map<Address, std::unique_ptr<Actor>> actors_;
  std::deque<Waiting> waiting_;
  std::optional<rpc::Reply> reply_;
  Effects out_;
  TimePoint now_ = TimePoint{} + 1000s;
};

/// As the rpc port does it.
bool is_done(Nodes& nodes, OpCode code, std::span<const std::string> keys, const std::string& value) {
  rpc::Request question;
  question.operations.reserve(keys.size());
  for (const std::string& key : keys)
    question.operations.push_back({.code = code, .key = key, .value = value});
  const auto bytes = std::make_shared<const std::string>(rpc::encode(question));
  std::uint64_t id = 0;
  auto request = rpc::decode_request(*bytes, id);
  DKV_ASSERT(request.has_value());
  request->owner = bytes;
  const auto reply =
      rpc::decode_reply(rpc::encode(nodes.ask(std::move(*request))), std::vector(keys.size(), code));
  const auto* results = reply ? std::get_if<std::vector<OperationResult>>(&reply->body) : nullptr;
  return results != nullptr && std::ranges::all_of(*results, [&](const OperationResult& result) {
           return result.code == Errc::ok && (code == OpCode::put || result.value == value);
         });
}

int run(const std::string& operation, std::size_t count) {
  Nodes nodes(operation == "replicate");
  const std::string value(kValueBytes, 'v');
  std::vector<std::string> keys(kKeys);
  for (std::size_t i = 0; i < kKeys; ++i) keys[i] = "key-" + std::to_string(100'000 + i);
  bool all_done = is_done(nodes, OpCode::put, keys, value);
  const OpCode code = operation.starts_with("get") ? OpCode::get : OpCode::put;
  const std::size_t batch = operation.ends_with("-batch") ? kBatchKeys : 1;
  for (std::size_t i = 0; i < count; ++i) {
    const auto asked = std::span(keys).subspan(i % (kKeys / batch) * batch, batch);
    all_done = is_done(nodes, code, asked, value) && all_done;
  }
  if (!all_done) std::fprintf(stderr, "an operation failed\n");
  return all_done ? 0 : 1;
}

}  // namespace
}  // namespace dkv

int main(int argc, char** argv) {
  CLI::App app("Runs operations of one kind in one thread, so that their instructions can be counted.");
  std::string operation;
  std::size_t count = 0;
  app.add_option("operation", operation, "Kind of operation")
      ->required()
      ->check(CLI::IsMember({"get", "put", "replicate", "get-batch", "put-batch"}));
  app.add_option("count", count, "Number of operations")->required()->check(CLI::Range(0, 1'000'000));
  dkv::read_integers_as_decimal(app);
  CLI11_PARSE(app, argc, argv);
  return dkv::run(operation, count);
}
