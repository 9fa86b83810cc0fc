#include "actors/runtime/zmq/rpc/rpc_door.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "actors/runtime/zmq/rpc/return_address.hpp"
#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "messages/authorizer.hpp"
#include "messages/limits.hpp"
#include "messages/value_buffers.hpp"
#include "topology/access/access_control.hpp"
#include "topology/access/keys.hpp"

namespace dkv::runtime {

namespace {

constexpr SocketOptions kRpcSocket{
    .type = zmq::socket_type::router,
    // A request slightly over the limit gets an error from the codec, and keeps its connection.
    .max_part_bytes = kMaxRequestBytes + (std::size_t{64} << 10),
    // All replies to a pipelining client may leave in one turn. ReplyBudget limits the bytes.
    .send_queue = 65'536,
    .linger = 200ms,
};

/// A smaller message shares libzmq's receive buffer, and would keep all of it allocated.
constexpr std::size_t kReceiveBufferBytes = 8'192;

/// Replies leave at the end of a turn. In short turns, libzmq and the clients work on the first replies while
/// this thread executes the next requests.
constexpr std::size_t kOperationsPerTurn = 512;
/// Before it is known how long they take, these count as one operation, and a scan as so many.
constexpr std::size_t kBytesPerOperation = 2'048;
constexpr std::size_t kOperationsPerScan = 64;

constexpr const char* kClientStalled = "dropped an rpc reply: the client is not reading";
constexpr const char* kClientGone = "dropped an rpc reply: the client disconnected";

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

std::size_t memory_of(const zmq::message_t& body) { return std::max(body.size(), kReceiveBufferBytes); }

bool fits_address(const zmq::message_t& part) { return part.size() <= kMaxAddressPartBytes; }

}  // namespace

RpcDoor::RpcDoor(zmq::context_t& context, Shared& shared, const CallScheduler& scheduler)
    : shared_(shared),
      scheduler_(scheduler),
      socket_(make_socket(context, kRpcSocket)),
      guard_(guard_port(shared, socket_, "rpc", PortGuard::Admits::users_and_nodes)),
      reader_(socket_, kMaxEnvelopeParts + 2),
      budget_(shared.options.queues.reply_bytes) {
  socket_.set(zmq::sockopt::rcvhwm, static_cast<int>(shared.options.queues.received_messages));
  socket_.set(zmq::sockopt::router_mandatory, true);
  learn(*shared_.options.topology);
}

Result<void> RpcDoor::bind() { return bind_socket(socket_, shared_.self().rpc, "rpc"); }

void RpcDoor::learn(const Topology& topology) {
  scans_.learn(topology);
  shard_names_.clear();
  for (const ShardInfo& shard : topology.shards) shard_names_.emplace(shard.id, shard.name);
}

void RpcDoor::drain(std::vector<Envelope>& arrived) {
  const TimePoint now = boot_now();
  turn_cost_ = 0;
  reader_.read_burst([&](MessageParts parts) { receive(parts, now, arrived); },
                     [&] { return read_ahead_bytes_ < shared_.options.queues.reply_bytes / 2; });
  take_read_ahead(arrived);
}

/// A sender's requests stay here until its earlier ones have run, which bounds the scheduler's queue.
void RpcDoor::take_read_ahead(std::vector<Envelope>& arrived) {
  while (turn_cost_ < kOperationsPerTurn) {
    const auto sender = read_ahead_.next([&](std::uint64_t one) { return !scheduler_.has_calls_of(one); });
    if (!sender) return;
    Received received = read_ahead_.pop(*sender);
    read_ahead_bytes_ -= memory_of(received.body);
    if (received.has_left && *received.has_left) {
      shared_.options.measures->threads[0].dropped_calls.add();
      continue;
    }
    const std::size_t before = turn_cost_;
    take_request(received, arrived);
    read_ahead_.charge(*sender, turn_cost_ - before);
  }
}

void RpcDoor::receive(MessageParts parts, TimePoint now, std::vector<Envelope>& arrived) {
  if (parts.size() < 2 || !fits_address(parts.front())) {  // no ZeroMQ library sends this
    ++shared_.counters.requests_refused;
    return;
  }
  std::string address;
  append_address_part(address, parts.front().to_string_view());
  if (guard_ != nullptr && !is_generated(routing_id_of(address))) {
    const ConnectionId connection = connection_of(parts.back());
    append_address_part(address, {reinterpret_cast<const char*>(&connection), sizeof connection});
  }
  const MessageParts envelope = parts.subspan(1, parts.size() - 2);
  if (envelope.size() > kMaxEnvelopeParts || !std::all_of(envelope.begin(), envelope.end(), fits_address)) {
    return refuse(std::move(address), 0,
                  {Errc::bad_request,
                   "a request must be one message part, after at most 8 envelope parts of up to 255 bytes"});
  }
  for (const zmq::message_t& part : envelope) append_address_part(address, part.to_string_view());
  const std::string_view routing_id = parts.front().to_string_view();
  const auto& client = clients_.note(routing_id, parts.back(), guard_ != nullptr);
  Received received{std::move(address), std::move(parts.back()), now, client.sender, client.has_left};
  if (read_ahead_.empty() && turn_cost_ < kOperationsPerTurn && !scheduler_.has_calls_of(client.sender))
    return take_request(received, arrived);
  read_ahead_bytes_ += memory_of(received.body);
  read_ahead_.push(client.sender, std::move(received), std::hash<std::string_view>()(routing_id));
}

void RpcDoor::take_request(Received& received, std::vector<Envelope>& arrived) {
  std::string& address = received.address;
  zmq::message_t& body = received.body;
  turn_cost_ += 1 + body.size() / kBytesPerOperation;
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
  if (auto refusal = scans_.check(routing_id_of(address), *request))
    return refuse(std::move(address), request_id, std::move(*refusal));
  request->owner = std::move(owner);  // the operations are views into the bytes
  if (request->caller) clients_.note_user(routing_id_of(address), *request->caller);
  if (request->scan || request->maintenance) turn_cost_ += kOperationsPerScan;
  if (!request->operations.empty()) turn_cost_ += request->operations.size() - 1;
  Origin origin{kRpcDoor,      std::move(address), asked_by(*request),
                received.came, std::move(typed),   RequestSummary(*request)};
  origin.sender = received.sender;
  origin.abandoned = std::move(received.has_left);
  if (shared_.options.sampler->is_on()) origin.sampled = sample(*request, body);
  ++owed_;
  arrived.push_back({Address{shared_.options.self, Role::client, {}},
                     Address{shared_.options.self, Role::router, {}},
                     ClientRequest{std::move(origin), std::move(*request)}});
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
  if (guard_ != nullptr) {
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
    access.log_refusal("rpc", peer_address_of(body), allowed.error().message + command);
    if (!access.is_current())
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
  auto* results = std::get_if<std::vector<OperationResult>>(&call.reply.body);
  if (results != nullptr) part_types(*results, call.origin.typed);
  if (auto refusal = scans_.check(routing_id_of(call.origin.connection), call.reply, call.origin.came))
    call.reply.body = std::move(*refusal);
  queue_reply(std::move(call.origin.connection), call.reply);
  results = std::get_if<std::vector<OperationResult>>(&call.reply.body);
  if (results != nullptr) recycle_values(*results);
}

void RpcDoor::queue_reply(std::string address, const rpc::Reply& reply) {
  auto body = budget_.admit(address, rpc::encode(reply));
  if (!body) {
    const bool is_page = std::holds_alternative<rpc::ScanReply>(reply.body);  // clients ask for it again
    const Error unread{is_page ? Errc::overloaded : Errc::unknown_outcome,
                       "reply discarded: too many unread replies; read them, then retry"};
    body = budget_.admit(address, rpc::encode(rpc::Reply{reply.request_id, unread}));
  }
  if (!body) return drop(kClientStalled);
  replies_.push_back({std::move(address), std::move(*body)});
}

void RpcDoor::flush() {
  if (replies_.empty()) return;
  for (QueuedReply& queued : replies_) {
    std::string_view rest = queued.address;
    const std::string_view routing_id = pop_address_part(rest);
    SendResult result = has_left(routing_id, rest) ? SendResult::unreachable
                                                   : send_part(socket_, copied_message(routing_id), true);
    while (!rest.empty() && result == SendResult::queued)
      result = send_part(socket_, copied_message(pop_address_part(rest)), true);
    if (result == SendResult::queued) result = send_part(socket_, std::move(queued.body));
    if (result == SendResult::unreachable) clients_.note_left(routing_id);
    if (result != SendResult::queued) drop(result == SendResult::full ? kClientStalled : kClientGone);
  }
  replies_.clear();
  awaited().touched();
}

bool RpcDoor::has_left(std::string_view routing_id, std::string_view& rest_of_address) {
  if (guard_ == nullptr || is_generated(routing_id)) return false;
  ConnectionId connection;
  std::memcpy(&connection, pop_address_part(rest_of_address).data(), sizeof connection);
  guard_->catch_up();
  return !guard_->is_open(connection);
}

void RpcDoor::drop(const char* why) {
  ++shared_.counters.replies_dropped;
  dropped_.say(shared_, why);
}

}  // namespace dkv::runtime
