#include "actors/router/router_actor.hpp"

#include <algorithm>
#include <set>

#include "actors/reply.hpp"
#include "messages/authorizer.hpp"
#include "messages/explanation.hpp"
#include "messages/once.hpp"
#include "topology/atomic_batch.hpp"
#include "topology/codec.hpp"
#include "topology/fills.hpp"
#include "topology/members.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {
/// The keys that are attached to a lease, and occur more than once.
std::set<std::string_view> repeated_attached_keys(std::span<const Operation> operations) {
  std::map<std::string_view, int> uses;
  for (const Operation& operation : operations) {
    if (operation.attaches()) uses[operation.key] = 0;
  }
  if (uses.empty()) return {};
  std::set<std::string_view> repeated;
  for (const Operation& operation : operations) {
    const auto found = uses.find(operation.key);
    if (found != uses.end() && ++found->second > 1) repeated.insert(operation.key);
  }
  return repeated;
}

/// Older clients read only the sentence.
void add_node_problem(NodeCondition problem, NodeStatus& status) {
  status.problems.push_back(problem.text);
  if (status.conditions) status.conditions->push_back(std::move(problem));
}
}  // namespace

RouterActor::RouterActor(Address self, std::size_t max_value_bytes, std::function<DiskHealth()> disk_health,
                         std::function<std::vector<NodeCondition>()> problems,
                         std::function<std::vector<QuotaStatus>()> quotas,
                         std::function<HealStatus()> healing,
                         std::function<NodeHealth(TimePoint)> health)
    : self_(self),
      max_value_bytes_(max_value_bytes),
      disk_health_(std::move(disk_health)),
      problems_(std::move(problems)),
      quotas_(std::move(quotas)),
      healing_(std::move(healing)),
      health_(std::move(health)) {}

void RouterActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  now_ = now;
  if (const auto* started = std::get_if<MemberStarted>(&envelope.message))
    return on_member_started(envelope.from.shard, started->version);
  // That member is about to be replaced, and what is sent to it meanwhile would be lost.
  if (std::holds_alternative<Stopping>(envelope.message) && envelope.from.role == Role::member) {
    members_.erase(envelope.from.shard);
    if (topology_) learn_places();
    return;
  }
  std::visit([&](auto& message) { handle(std::move(message), out); }, envelope.message);
}

void RouterActor::handle(TopologyChanged message, Effects&) {
  if (topology_ && message.topology->version < topology_->version) return;
  const bool is_first = !topology_;
  topology_ = std::move(message.topology);
  if (const NodeInfo* node = topology_->find_node(self_.node)) name_ = node->name;
  if (is_first) {
    for (const ShardInfo& shard : topology_->shards) {
      if (is_member(shard, self_.node)) members_.try_emplace(shard.id, topology_->version);
    }
  }
  std::erase_if(members_, [this](const auto& one) { return has_left(one.first, one.second); });
  learn_places();
}

/// The member is on another thread, so this router's topology may be older or newer than `version`.
void RouterActor::on_member_started(ShardId shard, std::uint64_t version) {
  if (topology_ && has_left(shard, version)) return;
  members_[shard] = version;
  if (topology_) learn_places();
}

bool RouterActor::has_left(ShardId shard, std::uint64_t started_version) const {
  const ShardInfo* info = topology_->find_shard(shard);
  return topology_->version >= started_version && (info == nullptr || !is_member(*info, self_.node));
}

void RouterActor::learn_places() {
  encoded_topology_ = encode_for_clients(*topology_);
  places_.clear();
  local_shards_.clear();
  for (const ShardInfo& shard : topology_->shards) {
    Place& place = places_[shard.id];
    if (members_.contains(shard.id))
      place.local = shard.primary == self_.node ? Place::Local::primary : Place::Local::replica;
    place.index = local_shards_.size();
    if (place.local != Place::Local::none) local_shards_.push_back(shard.id);
    place.moved = std::make_shared<const Moved>(to_primary(*topology_, shard));
  }
  place_of_slot_.fill(*topology_, [&](ShardId shard) { return &places_.at(shard); });
}

const RouterActor::Place& RouterActor::place_of(const Operation& operation) const {
  return *place_of_slot_[slot_of(operation.key)];
}

bool RouterActor::serves(const Place& place, const Operation& operation, ReadMode read) {
  if (place.local == Place::Local::primary) return true;
  return place.local == Place::Local::replica && read == ReadMode::replica && operation.code == OpCode::get;
}

[[gnu::noinline]] void RouterActor::reply(CallPtr&& call, decltype(rpc::Reply::body) body, Effects& out) {
  send_answer(self_.node, std::move(call), std::move(body), out);
}

void RouterActor::handle(ClientRequest&& message, Effects& out) {
  CallPtr& call = message.call;
  const rpc::Request& request = call->request;
  if (!topology_)
    return reply(std::move(call), Error{Errc::unavailable, "the node is starting: try again in a moment"}, out);
  // The operations of an ordinary batch succeed or fail independently, so admit() authorizes those.
  if (request.type != rpc::Type::operations || request.atomic) {
    if (auto allowed = authorize(request.caller, request); !allowed) {
      if (request.operations.size() <= 1) return reply(std::move(call), allowed.error(), out);
      auto results = forbidden_results(request.caller, request.operations);
      return reply(std::move(call), std::move(results), out);
    }
  }
  if (request.wait) {
    if (auto valid = rpc::check_wait(request); !valid)
      return reply(std::move(call), valid.error(), out);
  }
  switch (request.type) {
    case rpc::Type::operations:
      return request.atomic ? route_atomic(std::move(call), out) : route(std::move(call), out);
    case rpc::Type::scan:
      return route_scan(std::move(call), out);
    case rpc::Type::maintenance:
      if (request.maintenance->service == rpc::Service::cut)
        return out.send({self_.node, Role::cutter, {}}, ClientRequest{std::move(call)});
      return route_to(request.maintenance->shard, std::move(call), out);
    case rpc::Type::release:
      return route_to(request.release->shard, std::move(call), out);
    case rpc::Type::topology: {
      if (request.whole && !request.reads_format_9) {
        const Error old{Errc::bad_request, "the caller cannot read topology format 9; upgrade it"};
        return reply(std::move(call), old, out);
      }
      rpc::TopologyReply body{topology_->version, encoded_topology_for(request)};
      if (request.with_founders) body.founders.emplace();  // the port fills them in
      return reply(std::move(call), std::move(body), out);
    }
    case rpc::Type::status:
      return query_status(std::move(call), out);
    case rpc::Type::slow: {
      const bool is_admin = authorize(request.caller, UserRole::admin).has_value();
      const auto requests = is_admin ? rpc::SlowDetail::keys : rpc::SlowDetail::requests;
      const auto detail = request.whole ? requests : rpc::SlowDetail::copies;
      const rpc::SlowReply body{{}, request.is_probe ? rpc::SlowDetail::probe : detail};
      return reply(std::move(call), body, out);
    }
    case rpc::Type::top: {
      const bool is_admin = authorize(request.caller, UserRole::admin).has_value();
      const auto samples = is_admin ? rpc::TopDetail::keys : rpc::TopDetail::samples;
      const rpc::TopReply body{{}, request.whole ? samples : rpc::TopDetail::resources};
      return reply(std::move(call), body, out);
    }
    case rpc::Type::control:
      return control(std::move(call), out);
    case rpc::Type::error:
      break;
  }
  reply(std::move(call), Error{Errc::bad_request, "the message type is not a request"}, out);
}

std::string RouterActor::encoded_topology_for(const rpc::Request& request) const {
  if (!request.whole) return encoded_topology_;
  Topology visible = *topology_;
  if (!sees_users(request.caller)) visible.users.clear();
  return encode(visible);
}

Result<void> RouterActor::admit(const rpc::Request& request, const Operation& operation) const {
  if (request.caller) {
    if (auto allowed = authorize(request.caller, operation); !allowed) return allowed;
  }
  return check_alone(operation, max_value_bytes_);
}

/// Whole to one member when that serves every operation; otherwise in parts.
[[gnu::flatten]] void RouterActor::route(CallPtr&& call, Effects& out) {
  const rpc::Request& request = call->request;
  const Place* only = nullptr;
  for (const Operation& operation : request.operations) {
    const Place& place = place_of(operation);
    const bool fits = admit(request, operation).has_value() && serves(place, operation, request.read);
    const bool needs_own_part = operation.attaches() && request.operations.size() > 1;
    if (!fits || needs_own_part || (only != nullptr && only != &place)) return split(std::move(call), out);
    only = &place;
  }
  if (only == nullptr) return reply(std::move(call), std::vector<OperationResult>{}, out);
  forward(only->moved->shard, std::move(call), out);
}

void RouterActor::forward(ShardId shard, CallPtr&& call, Effects& out) {
  call->origin.summary.shard = shard;
  out.send(member(shard), ClientRequest(std::move(call)));
}

/// Whole to the primary of its home, or not at all.
void RouterActor::route_atomic(CallPtr&& call, Effects& out) {
  const rpc::Request& request = call->request;
  auto results = refuse_batch(request.operations, max_value_bytes_,
                              static_cast<bool>(OnceId{request.client_id, request.number}));
  if (!results.empty() || request.operations.empty()) return reply(std::move(call), std::move(results), out);
  const Place& place = *place_of_slot_[home_slot(*topology_, request.operations)];
  if (place.local == Place::Local::primary) return forward(place.moved->shard, std::move(call), out);
  reply(std::move(call), moved_reply(request, place.moved).body, out);
}

void RouterActor::route_scan(CallPtr&& call, Effects& out) {
  const rpc::Request& request = call->request;
  const auto found = places_.find(request.scan->shard);
  if (found == places_.end()) {
    const Error unknown{Errc::unavailable,
                        "this node does not know the shard; refresh the topology and retry"};
    return reply(std::move(call), unknown, out);
  }
  const Place& place = found->second;
  const bool is_here = place.local == Place::Local::primary ||
                       (place.local == Place::Local::replica && request.read == ReadMode::replica);
  if (is_here) return forward(found->first, std::move(call), out);
  reply(std::move(call), moved_reply(request, place.moved).body, out);
}

void RouterActor::route_to(ShardId shard, CallPtr&& call, Effects& out) {
  const auto found = places_.find(shard);
  const Place::Local local = found == places_.end() ? Place::Local::none : found->second.local;
  if (local == Place::Local::primary ||
      (local == Place::Local::replica && call->request.read == ReadMode::replica))
    return forward(shard, std::move(call), out);
  reply(std::move(call), Error{Errc::unavailable, "node " + name_ + " does not serve the shard now"}, out);
}

/// A write with a lease may become a transaction, so it is a part of its own. A transaction keeps no order
/// with other requests, so if its key is used twice, the operations on that key take turns. All others are
/// sent at once, or the connection's next request could pass them.
[[gnu::noinline]] void RouterActor::split(CallPtr&& call, Effects& out) {
  // Each part copies the request, but only its own operations.
  std::vector<Operation> operations = std::exchange(call->request.operations, {});
  const auto ordered_keys = repeated_attached_keys(operations);
  std::vector<CallPtr> parts = make_parts(*call, operations, ordered_keys);
  call->request.operations = std::move(operations);
  call->release_operations();
  if (parts.empty()) return reply(std::move(call), std::move(call->reply.body), out);
  const std::uint64_t token = next_token_++;
  Gathering& gathering = gatherings_.emplace(token, Gathering{std::move(call), parts.size()}).first->second;
  if (gathering.call->request.session) gathering.session = std::make_shared<Session>();
  std::ranges::stable_sort(parts, {}, [](const CallPtr& part) { return part->origin.summary.shard; });
  for (CallPtr& part : parts) {
    part->part.whole = token;
    if (ordered_keys.contains(part->request.operations.front().key)) {
      gathering.unsent.push_back(std::move(part));
    } else {
      forward(part->origin.summary.shard, std::move(part), out);
    }
  }
  if (!gathering.unsent.empty()) send_next_part(gathering, out);
}

/// Gives `whole` a reply with the results of the operations that no local shard executes.
std::vector<CallPtr> RouterActor::make_parts(Call& whole, std::span<const Operation> operations,
                                             const std::set<std::string_view>& ordered_keys) const {
  const rpc::Request& request = whole.request;
  auto& results = whole.reply.body.emplace<std::vector<OperationResult>>(operations.size());
  const std::size_t expected = 2 * operations.size() / std::max<std::size_t>(local_shards_.size(), 2) + 1;
  std::vector<CallPtr> parts;
  std::vector<Call*> open(local_shards_.size());  // the part that takes each shard's next operation
  for (std::uint32_t i = 0; i < operations.size(); ++i) {
    const Operation& operation = operations[i];
    const Place& place = place_of(operation);
    if (auto checked = admit(request, operation); !checked) {
      results[i] = OperationResult::failed(checked.error().code, checked.error().message);
      continue;
    }
    if (!serves(place, operation, request.read)) {
      results[i] = moved_result(place.moved);
      continue;
    }
    const bool is_alone = operation.attaches() || ordered_keys.contains(operation.key);
    Call* part = is_alone ? nullptr : open[place.index];
    if (part == nullptr) {
      part = parts.emplace_back(make_call(request)).get();
      part->origin.door = whole.origin.door;
      part->origin.thread = whole.origin.thread;
      part->origin.connection = whole.origin.connection;
      part->origin.sender = whole.origin.sender;
      part->origin.abandoned = whole.origin.abandoned;
      part->origin.summary.shard = place.moved->shard;
      part->request.operations.reserve(is_alone ? 1 : expected);
      part->part.indexes.reserve(is_alone ? 1 : expected);
      open[place.index] = is_alone ? nullptr : part;
    }
    part->request.operations.push_back(operation);
    part->part.indexes.push_back(i);
  }
  return parts;
}

void RouterActor::send_next_part(Gathering& gathering, Effects& out) {
  CallPtr& part = gathering.unsent.front();
  forward(part->origin.summary.shard, std::move(part), out);
  gathering.unsent.pop_front();
}

/// The reply to a part.
void RouterActor::handle(ClientReply&& message, Effects& out) {
  Call& part = *message.call;
  const auto found = gatherings_.find(part.part.whole);
  DKV_ASSERT(found != gatherings_.end());
  Gathering& gathering = found->second;
  Call& whole = *gathering.call;
  auto& all = std::get<std::vector<OperationResult>>(whole.reply.body);
  auto* results = std::get_if<std::vector<OperationResult>>(&part.reply.body);
  for (std::size_t i = 0; i < part.part.indexes.size(); ++i) {
    OperationResult& result = all[part.part.indexes[i]];
    // An increment's sum may be told in any case: it was done.
    if (results != nullptr && (*results)[i].value.size() > std::max(gathering.room, kMaxCounterBytes)) {
      result = too_large_for_one_reply();
    } else if (results != nullptr) {
      result = std::move((*results)[i]);
      gathering.room -= std::min(gathering.room, result.value.size());
    } else {
      const Error& error = std::get<Error>(part.reply.body);
      result = OperationResult::failed(error.code, error.message);
    }
  }
  whole.origin.summary.shard = part.origin.summary.shard;
  if (part.reply.trace) whole.reply.trace = std::move(part.reply.trace);
  if (part.reply.session && gathering.session) gathering.session->take(*part.reply.session);
  if (--gathering.open_parts > gathering.unsent.size()) return;
  if (!gathering.unsent.empty()) return send_next_part(gathering, out);
  send_reply(self_.node, std::move(gathering.call), {0, std::move(all), std::move(gathering.session)}, out);
  gatherings_.erase(found);
}

void RouterActor::query_status(CallPtr&& call, Effects& out) {
  const rpc::Request& request = call->request;
  std::vector<QuotaStatus> quotas;
  if (request.with_problems && quotas_) quotas = quotas_();
  for (QuotaStatus& quota : quotas) quota.evicts_new_keys = quota.evicts_new_keys && request.reads_format_8;
  if (request.only_quotas) {
    std::erase_if(quotas, [&](const QuotaStatus& one) { return !sees_quota(request.caller, one.prefix); });
    NodeStatus status;
    status.topology_version = topology_->version;
    status.security.emplace();  // the encoding requires these two
    status.disk.emplace();
    status.quotas = std::move(quotas);
    return reply(std::move(call), std::move(status), out);
  }
  const std::size_t parts = local_shards_.size() + 1;  // and the registrar's
  StatusGathering gathering{std::move(call), {}, parts};
  gathering.status.node = name_;
  gathering.status.version = DKV_VERSION;
  gathering.status.topology_version = topology_->version;
  gathering.status.topology_change = topology_->change;
  gathering.status.ready = topology_->find_node(self_.node) != nullptr;
  if (request.whole) gathering.status.security = open_node_status();  // a secure port replaces it
  if (request.whole && request.with_trust) gathering.status.security->trust.emplace();
  if (request.with_usage) gathering.status.usage.emplace();           // the port fills it in
  if (request.with_usage && request.with_problems) gathering.status.threads.emplace();  // likewise
  if (request.with_disk) gathering.status.disk = disk_health_ ? disk_health_() : DiskHealth{};
  if (request.with_conditions) gathering.status.conditions.emplace();
  if (request.with_problems && problems_) {
    for (NodeCondition& problem : problems_()) add_node_problem(std::move(problem), gathering.status);
  }
  if (request.reads_format_8 && health_) gathering.status.health = health_(now_);
  gathering.status.quotas = std::move(quotas);
  if (request.reads_format_8) gathering.status.healing = healing_ ? healing_() : HealStatus{};
  const std::uint64_t token = next_token_++;
  status_gatherings_.emplace(token, std::move(gathering));
  for (const ShardId shard : local_shards_)
    out.send(member(shard), StatusQuery{token, request.with_usage});
  out.send({self_.node, Role::registrar, {}}, StatusQuery{token});
}

void RouterActor::handle(StatusReport message, Effects& out) {
  const auto gathering = status_gatherings_.find(message.token);
  if (gathering == status_gatherings_.end()) return;
  NodeStatus& status = gathering->second.status;
  // One whose shard was removed ends soon, and concerns nobody.
  if (const ShardInfo* shard = topology_->find_shard(message.status.shard)) {
    // A new copy must not take a serving node out of service.
    status.ready = status.ready && (message.status.ready || is_new_copy(*shard, self_.node));
    // A member that has not learnt the topology does not know it.
    if (message.status.shard_name.empty()) message.status.shard_name = shard->name;
    status.members.push_back(std::move(message.status));
  }
  finish_part(gathering, out);
}

void RouterActor::handle(RegisterReport message, Effects& out) {
  const auto gathering = status_gatherings_.find(message.token);
  if (gathering == status_gatherings_.end()) return;
  gathering->second.status.isolated = message.isolated;
  gathering->second.status.keepers = std::move(message.keepers);
  if (gathering->second.call->request.with_problems && message.condition)
    add_node_problem(std::move(*message.condition), gathering->second.status);
  finish_part(gathering, out);
}

void RouterActor::finish_part(std::map<std::uint64_t, StatusGathering>::iterator gathering, Effects& out) {
  StatusGathering& done = gathering->second;
  if (--done.open_parts > 0) return;
  if (!done.call->request.with_explanations) remove_explanations(done.status);
  reply(std::move(done.call), std::move(done.status), out);
  status_gatherings_.erase(gathering);
}

// ---- what an operator asks for

/// Handed to the member that can do it; one that is on another node must be asked there.
void RouterActor::control(CallPtr&& call, Effects& out) {
  const rpc::Request& request = call->request;
  DKV_ASSERT(request.control != nullptr);
  const rpc::Control& asked = *request.control;
  if (auto refusal = why_not(asked)) return reply(std::move(call), std::move(*refusal), out);
  const std::uint64_t token = next_token_++;
  controls_.emplace(token, std::move(call));
  if (asked.action == rpc::ControlAction::rebuild_keepers)
    return out.send({self_.node, Role::registrar, {}}, ChangeLayout{token, asked});
  if (rpc::concerns_layout(asked.action))
    return out.send({self_.node, Role::steward, {}}, ChangeLayout{token, asked});
  const ShardInfo& shard = *topology_->find_shard(asked.shard);
  // H7: after a failover to the current primary, healing must not move it.
  if (asked.action == rpc::ControlAction::hand_over && shard.home != NodeId{} &&
      asked.node == topology_->find_node(shard.primary)->name)
    return out.send({self_.node, Role::steward, {}},
                    ChangeLayout{token, {rpc::ControlAction::set_homes, asked.shard, asked.node}});
  const Address to = member(shard.id);
  if (asked.action == rpc::ControlAction::hand_over)
    return out.send(to,
                    HandOver{token, asked.node.empty() ? NodeId{} : topology_->find_node(asked.node)->id});
  out.send(to, ForcePromotion{token, asked.action == rpc::ControlAction::promote_without_missing});
}

std::optional<Error> RouterActor::why_not(const rpc::Control& control) const {
  if (controls_.size() >= kMaxControls)
    return Error{Errc::overloaded, "too many administrative requests are pending; retry later"};
  if (rpc::concerns_layout(control.action)) return std::nullopt;
  const ShardInfo* shard = topology_->find_shard(control.shard);
  if (shard == nullptr) return Error{Errc::bad_request, "there is no shard \"" + control.shard + '"'};
  const NodeInfo* named = control.node.empty() ? nullptr : topology_->find_node(control.node);
  if (!control.node.empty() && (named == nullptr || !is_member(*shard, named->id)))
    return Error{Errc::bad_request, "no node \"" + control.node + "\" has a replica of shard " + shard->name};
  const bool is_promotion = control.action != rpc::ControlAction::hand_over;
  if (!is_promotion && named != nullptr && is_drained(*topology_, named->id))
    return Error{Errc::bad_request,
                 "node " + named->name + " is drained. First run: distrikv node undrain " + named->name};
  const NodeInfo* right = is_promotion ? named : topology_->find_node(shard->primary);
  if (right->id != self_.node) {
    return Error{Errc::unavailable, (is_promotion ? "the replica" : "the primary of shard " + shard->name) +
                                        std::string(" is on node ") + right->name + "; send the request to " +
                                        right->rpc};
  }
  return std::nullopt;
}

void RouterActor::handle(ControlReport message, Effects& out) {
  const auto control = controls_.find(message.token);
  if (control == controls_.end()) return;
  if (message.code == Errc::ok) {
    reply(std::move(control->second), rpc::ControlReply{std::move(message.text)}, out);
  } else {
    reply(std::move(control->second), Error{message.code, std::move(message.text)}, out);
  }
  controls_.erase(control);
}

}  // namespace dkv
