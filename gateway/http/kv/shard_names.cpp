#include "gateway/http/kv/shard_names.hpp"

#include "topology/codec.hpp"

namespace dkv::http {

namespace {
constexpr std::chrono::seconds kAskEvery{1};
/// Nobody's answer waits longer than this for a header.
constexpr std::chrono::milliseconds kTimeout{200};

rpc::Request topology_request() {
  rpc::Request request;
  request.type = rpc::Type::topology;
  return request;
}

std::optional<Moved> owner_in(const TopologyPtr& topology, std::string_view key) {
  const auto* shard = topology ? topology->find_shard(topology->slots[slot_of(key).value]) : nullptr;
  const auto* node = shard ? topology->find_node(shard->primary) : nullptr;
  if (!node) return std::nullopt;
  return Moved{shard->id, shard->name, node->name, node->rpc, node->http, topology->version};
}
}  // namespace

std::string ShardNames::of(std::string_view key) {
  const SlotId slot = slot_of(key);
  const std::lock_guard lock(mutex_);
  const auto* shard = topology_ ? topology_->find_shard(topology_->slots[slot.value]) : nullptr;
  return shard ? shard->name : "";
}

std::optional<rpc::Request> ShardNames::question(Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  if (now < ask_at_) return std::nullopt;
  ask_at_ = now + kAskEvery;  // one asks, the others go on with what there is
  return topology_request();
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
  return true;
}

bool ShardNames::are_old() {
  const std::lock_guard lock(mutex_);
  return Clock::now() >= ask_at_;
}

void ShardNames::saw_version(std::uint64_t version) {
  const std::lock_guard lock(mutex_);
  if (topology_ && topology_->version < version) ask_at_ = {};
}

void ShardNames::refresh_if_old() {
  if (auto request = question(Clock::now())) learn(backend_.call(std::move(*request), kTimeout, Scope::node));
}

std::optional<Moved> ShardNames::owner_elsewhere(std::string_view key, std::string_view node_name) {
  refresh_if_old();
  const auto known = owner_in(current(), key);
  if (!known || known->node_name == node_name) return std::nullopt;
  if (!learn(backend_.call(topology_request(), kTimeout, Scope::node))) return std::nullopt;
  auto owner = owner_in(current(), key);
  if (!owner || owner->node_name == node_name) return std::nullopt;
  return owner;
}

std::optional<std::string> ShardNames::key_for_lease(bool may_wait) {
  if (may_wait) learn(backend_.call(topology_request(), kTimeout, Scope::node));
  const auto topology = current();
  if (!topology) return std::nullopt;
  return key_in_durable_slot(*topology, static_cast<std::uint64_t>(Clock::now().time_since_epoch().count()));
}

TopologyPtr ShardNames::current() {
  const std::lock_guard lock(mutex_);
  return topology_;
}

}  // namespace dkv::http
