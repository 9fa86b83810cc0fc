#include "gateway/server/http/kv/shard_names.hpp"

#include "topology/codec.hpp"

namespace dkv::http {

namespace {
constexpr std::chrono::seconds kAskEvery{1};
/// Nobody's answer waits longer than this for a header.
constexpr std::chrono::milliseconds kTimeout{200};

std::optional<Moved> owner_in(const TopologyPtr& topology, std::string_view key) {
  const auto* shard = topology ? topology->find_shard(topology->slots[slot_of(key).value]) : nullptr;
  const auto* node = shard ? topology->find_node(shard->primary) : nullptr;
  if (!node) return std::nullopt;
  return Moved{shard->id, shard->name, node->name, node->rpc, node->http, topology->version};
}
}  // namespace

[[gnu::always_inline]] inline const Topology* ShardNames::known() {
  thread_local TopologyPtr topology;  // spares each answer the lock
  if (topology.get() != latest_) topology = current();
  return topology.get();
}

ShardId ShardNames::id_of(std::string_view key) {
  const Topology* topology = known();
  return topology != nullptr ? topology->slots[slot_of(key).value] : ShardId{};
}

std::string_view ShardNames::of(std::string_view key) {
  const Topology* topology = known();
  const auto* shard = topology ? topology->find_shard(topology->slots[slot_of(key).value]) : nullptr;
  return shard ? std::string_view(shard->name) : std::string_view();
}

bool ShardNames::claim_refresh(Clock::time_point now) {
  Clock::time_point due = ask_at_;
  return now >= due && ask_at_.compare_exchange_strong(due, now + kAskEvery);
}

rpc::Request ShardNames::question() {
  rpc::Request request;
  request.type = rpc::Type::topology;
  return request;
}

bool ShardNames::learn(const rpc::Reply& reply) {
  const auto* told = std::get_if<rpc::TopologyReply>(&reply.body);
  if (!told) return false;
  const auto known = current();
  if (known && known->version == told->version) return true;
  auto decoded = decode_topology(told->encoded);
  if (!decoded) return false;
  const std::lock_guard lock(mutex_);
  topology_ = std::make_shared<const Topology>(std::move(*decoded));
  version_ = topology_->version;
  latest_ = topology_.get();
  return true;
}

bool ShardNames::are_old() { return Clock::now() >= ask_at_.load(); }

void ShardNames::saw_version(std::uint64_t version) {
  if (version_ < version) ask_at_ = Clock::time_point();
}

[[gnu::noinline]] void ShardNames::refresh_if_old() {
  if (claim_refresh(Clock::now())) learn(backend_.call(question(), kTimeout, Scope::node));
}

std::optional<Moved> ShardNames::owner_elsewhere(std::string_view key, std::string_view node_name) {
  refresh_if_old();
  const auto known = owner_in(current(), key);
  if (!known || known->node_name == node_name) return std::nullopt;
  if (!learn(backend_.call(question(), kTimeout, Scope::node))) return std::nullopt;
  auto owner = owner_in(current(), key);
  if (!owner || owner->node_name == node_name) return std::nullopt;
  return owner;
}

[[gnu::noinline]] std::optional<std::string> ShardNames::key_for_lease(bool may_wait) {
  if (may_wait) learn(backend_.call(question(), kTimeout, Scope::node));
  const auto topology = current();
  if (!topology) return std::nullopt;
  return key_in_durable_slot(*topology, static_cast<std::uint64_t>(Clock::now().time_since_epoch().count()));
}

TopologyPtr ShardNames::current() {
  const std::lock_guard lock(mutex_);
  return topology_;
}

}  // namespace dkv::http
