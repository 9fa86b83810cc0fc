#include "actors/runtime/zmq/rpc/rpc_door.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include "actors/runtime/zmq/rpc/return_address.hpp"
#include "messages/authorizer.hpp"
#include "messages/text/no_reply.hpp"
#include "messages/admin/restore_marker_key.hpp"
#include "messages/value_buffers.hpp"
#include "topology/access/access_control.hpp"
#include "topology/access/keys.hpp"

namespace dkv::runtime {

namespace {

/// Replies leave at the end of a turn. In short turns, libzmq and the clients work on the first replies while
/// this thread executes the next requests.
constexpr std::size_t kOperationsPerTurn = 512;

/// The bytes of `body`, and their new owner. `body` stays valid.
std::pair<std::string_view, std::shared_ptr<const void>> retain(zmq::message_t& body) {
  if (body.size() < kReceiveBufferBytes) {
    auto copy = std::make_shared<const std::string>(body.to_string_view());
    const std::string_view bytes = *copy;
    return {bytes, std::move(copy)};
  }
  auto kept = std::make_shared<zmq::message_t>();
  kept->copy(body);  // shares the bytes
  const std::string_view bytes = kept->to_string_view();
  return {bytes, std::move(kept)};
}

/// `distrikv status` looks for an unfinished restore, and cannot know whether its user may read that key.
bool is_monitors_look_at_marker(const rpc::Request& request) {
  if (request.type != rpc::Type::operations || request.operations.size() != 1) return false;
  const Operation& operation = request.operations.front();
  return operation.code == OpCode::get && !operation.is_prefix && operation.key == kRestoreMarkerKey &&
         authorize(request.caller, UserRole::monitor).has_value();
}

/// `distrikv topology show` asks for the details that need a role, and does without them if it is refused.
bool is_look_at_whole_topology(const rpc::Request& request) {
  return request.type == rpc::Type::topology && request.whole && !request.with_founders;
}

}  // namespace

RpcDoor::RpcDoor(Shared& shared, std::size_t thread, RpcPort& port)
    : shared_(shared),
      thread_(thread),
      port_(port),
      backlog_(shared.backlogs.at(thread)),
      writes_(shared.senders, std::max(kWriteWindow / shared.options.threads, 2 * kOperationsPerTurn)),
      budget_(shared.options.budgets[MemoryUse::rpc_replies]) {
  learn(*shared_.options.topology);
}

void RpcDoor::learn(const Topology& topology) {
  shard_names_.clear();
  for (const ShardInfo& shard : topology.shards) shard_names_.emplace(shard.id, shard.name);
}

void RpcDoor::drain(std::vector<Envelope>& arrived, TimePoint now) {
  if (writes_.advance(now)) counted_writes_.clear();
  turn_cost_ = 0;
  for (RpcRequest& request : new_requests_) receive(request, arrived);
  new_requests_.clear();
  take_read_ahead(arrived);
}

void RpcDoor::receive(RpcRequest& request, std::vector<Envelope>& arrived) {
  const auto& client = clients_.note(routing_id_of(request.address), request.body, port_.is_secure());
  Received received{std::move(request), client.sender, client.has_left};
  if (read_ahead_.empty() && turn_cost_ < kOperationsPerTurn && has_room(client.sender))
    return take_request(received, arrived);
  const std::size_t connection = std::hash<std::string_view>()(routing_id_of(received.request.address));
  read_ahead_.push(client.sender, std::move(received), connection);
}

std::optional<std::uint64_t> RpcDoor::next_sender() const {
  return read_ahead_.next([&](std::uint64_t sender) { return has_room(sender); });
}

void RpcDoor::take_read_ahead(std::vector<Envelope>& arrived) {
  while (turn_cost_ < kOperationsPerTurn) {
    const auto sender = next_sender();
    if (!sender) return;
    Received received = read_ahead_.pop(*sender);
    if (received.has_left && *received.has_left) {
      held_.remove(received.request.memory_bytes());
      shared_.options.measures->threads[thread_].dropped_calls.add();
      continue;
    }
    const std::size_t before = turn_cost_;
    take_request(received, arrived);
    read_ahead_.charge(*sender, turn_cost_ - before);
  }
}

void RpcDoor::take_request(Received& received, std::vector<Envelope>& arrived) {
  held_.remove(received.request.memory_bytes());
  std::string& address = received.request.address;
  zmq::message_t& body = received.request.body;
  if (!received.request.has_valid_envelope) {
    return refuse(std::move(address), 0,
                  {Errc::bad_request,
                   "a request must be one message part, after at most 8 envelope parts of up to 255 bytes"});
  }
  const std::size_t cost_before = turn_cost_;
  turn_cost_ += price_of(1, body.size()).work;
  auto [bytes, owner] = retain(body);
  std::uint64_t request_id = 0;
  auto request = rpc::decode_request(bytes, request_id);
  if (!request) return refuse(std::move(address), request_id, request.error());
  if (is_stopping_) {
    return queue_reply(
        std::move(address),
        {request_id, Error{Errc::unavailable, "the node is shutting down; retry on another node"}});
  }
  TypedPlaces typed = join_types(request->operations);
  if (shared_.options.access) {
    if (auto known = identify(routing_id_of(address), body, *request); !known)
      return refuse(std::move(address), request_id, known.error());
  }
  if (request->scan && !request->scan->checks_coverage) {
    return refuse(std::move(address), request_id,
                  {Errc::bad_request, "this form of scan could miss keys that migrate; upgrade the client"});
  }
  request->owner = std::move(owner);  // the operations are views into the bytes
  if (request->caller) clients_.note_user(routing_id_of(address), *request->caller);
  if (request->scan || request->maintenance) turn_cost_ += kOperationsPerScan;
  if (!request->operations.empty()) turn_cost_ += request->operations.size() - 1;
  Origin origin{kRpcDoor,      std::move(address), asked_by(*request),
                received.request.came, std::move(typed),   RequestSummary(*request)};
  origin.thread = static_cast<std::uint8_t>(thread_);
  origin.sender = received.sender;
  origin.abandoned = std::move(received.has_left);
  if (shared_.options.sampler->is_on()) origin.sampled = sample(*request, body);
  ++owed_;
  auto call = std::make_unique<Call>(std::move(origin), std::move(*request));
  if (!call->request.wait && rpc::has_writes(call->request)) {
    const auto work = writes_.start(received.sender, turn_cost_ - cost_before);
    if (work.window != 0) counted_writes_[call.get()] = work;
  }
  const Address router = router_address(shared_.options.self, thread_);
  arrived.push_back({{router.node, Role::client, router.shard}, router, ClientRequest{std::move(call)}});
}

std::shared_ptr<const SampledRequest> RpcDoor::sample(const rpc::Request& request,
                                                      const zmq::message_t& body) const {
  TrafficSampler& sampler = *shared_.options.sampler;
  if (request.type == rpc::Type::scan)
    return std::make_shared<SampledRequest>(sampler, request.caller, peer_address_of(body),
                                            request.scan->shard);
  const bool is_forwarded =
      rpc::is_node_request_id(request.request_id) && (!request.caller || is_node(request.caller));
  if (request.type != rpc::Type::operations || is_forwarded) return nullptr;
  return std::make_shared<SampledRequest>(sampler, request.caller, peer_address_of(body), request.operations);
}

Result<void> RpcDoor::identify(std::string_view routing_id, const zmq::message_t& body,
                               rpc::Request& request) {
  AccessControl& access = *shared_.options.access;
  if (port_.is_secure()) {
    auto caller = access.by_key(public_key_of(body));
    if (!caller) {
      access.log_refusal("rpc", peer_address_of(body), caller.error().message);
      return caller.error();
    }
    request.caller = std::move(*caller);
    request.client_id = scoped_client_id(request.caller, request.client_id);
    for (Operation& operation : request.operations) scope_lease(request.caller, operation);
  }
  if (const auto allowed = authorize(request.caller, request); !allowed) {
    const std::string command = request.control ? ": " + command_line_of(*request.control) : "";
    if (!is_monitors_look_at_marker(request) && !is_look_at_whole_topology(request))
      access.log_refusal("rpc", peer_address_of(body), allowed.error().message + command);
    if (!access.is_current(request.caller))
      return Error{Errc::unavailable, allowed.error().message + ", but this node's users may be out of date"};
  } else if (request.type == rpc::Type::control) {
    access.log_command(request.caller, peer_address_of(body), *request.control);
  } else if (const auto range = range_deletes_.observe(routing_id, request)) {
    access.log_range_delete(request.caller, peer_address_of(body), *range);
  } else if (request.type == rpc::Type::maintenance) {
    const auto known = shard_names_.find(request.maintenance->shard);
    access.log_maintenance(
        request.caller, peer_address_of(body), *request.maintenance,
        known != shard_names_.end() ? known->second : std::to_string(request.maintenance->shard.value));
  }
  return {};
}

void RpcDoor::refuse(std::string address, std::uint64_t request_id, Error error) {
  ++shared_.counters.requests_refused;
  queue_reply(std::move(address), rpc::Reply{request_id, std::move(error)});
}

void RpcDoor::reply(Call& call) {
  if (owed_ > 0) --owed_;
  if (const auto counted = counted_writes_.extract(&call)) writes_.end(counted.mapped());
  auto* results = std::get_if<std::vector<OperationResult>>(&call.reply.body);
  if (results != nullptr) part_types(*results, call.origin.typed);
  queue_reply(std::move(call.origin.connection), call.reply, call.origin.sender);
  results = std::get_if<std::vector<OperationResult>>(&call.reply.body);
  if (results != nullptr) recycle_values(*results);
}

void RpcDoor::queue_reply(std::string address, const rpc::Reply& reply, SenderId sender) {
  auto body = budget_.admit(address, rpc::encode(reply), sender);
  if (!body) {
    const bool is_page = std::holds_alternative<rpc::ScanReply>(reply.body);  // clients ask for it again
    const Error unread{is_page ? Errc::overloaded : Errc::unknown_outcome,
                       "reply discarded after the request had run: too many unread replies; read them, then retry"};
    body = budget_.admit(address, rpc::encode(rpc::Reply{reply.request_id, unread}), sender);
  }
  if (body) return replies_.push_back({std::move(address), std::move(*body)});
  ++shared_.counters.replies_dropped;
  dropped_.say(shared_, kClientStalled);
}

}  // namespace dkv::runtime
