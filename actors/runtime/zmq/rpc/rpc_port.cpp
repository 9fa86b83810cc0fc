#include "actors/runtime/zmq/rpc/rpc_port.hpp"

#include <algorithm>
#include <cstring>
#include <functional>
#include <utility>

#include "actors/runtime/zmq/rpc/return_address.hpp"
#include "actors/runtime/zmq/rpc/rpc_door.hpp"
#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "messages/limits.hpp"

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

bool fits_address(const zmq::message_t& part) { return part.size() <= kMaxAddressPartBytes; }

/// An order must be copyable.
template <class Item>
std::shared_ptr<std::vector<Item>> take_all(std::vector<Item>& items) {
  auto taken = std::make_shared<std::vector<Item>>(std::exchange(items, {}));
  items.reserve(taken->size());
  return taken;
}

}  // namespace

std::size_t RpcRequest::memory_bytes() const { return std::max(body.size(), kReceiveBufferBytes); }

RpcPort::RpcPort(zmq::context_t& context, Shared& shared)
    : shared_(shared),
      socket_(make_socket(context, kRpcSocket)),
      guard_(guard_port(shared, socket_, "rpc", PortGuard::Admits::users_and_nodes)),
      reader_(socket_, kMaxEnvelopeParts + 2) {
  socket_.set(zmq::sockopt::rcvhwm, static_cast<int>(shared.options.received_messages));
  socket_.set(zmq::sockopt::router_mandatory, true);
  // The guard must hear of a connection before its handshake, which only the accepting I/O thread ensures.
  use_client_threads(socket_, shared.options.threads, is_secure());
}

void RpcPort::attach(RpcDoor& door, Inbox& inbox) { lanes_.push_back({&door, &inbox, Reservation(queued_)}); }

Result<void> RpcPort::bind() { return bind_socket(socket_, shared_.self().rpc, "rpc"); }

template <class Work>
void RpcPort::tell(std::size_t thread, Work work) {
  RpcDoor& door = *lanes_[thread].door;
  if (thread == 0) return work(door);
  lanes_[thread].inbox->post([&door, work = std::move(work)] { work(door); });
}

void RpcPort::learn(const TopologyPtr& topology) {
  for (std::size_t thread = 0; thread < lanes_.size(); ++thread)
    tell(thread, [topology](RpcDoor& door) { door.learn(*topology); });
}

void RpcPort::drain() {
  const TimePoint now = boot_now();
  reader_.read_burst([&](MessageParts parts) { receive(parts, now); }, [&] { return has_room(); });
  lanes_.front().door->add(lanes_.front().requests, lanes_.front().held);
  for (std::size_t thread = 1; thread < lanes_.size(); ++thread) {
    if (lanes_[thread].requests.empty()) continue;
    const auto held = std::make_shared<Reservation>(std::exchange(lanes_[thread].held, Reservation(queued_)));
    tell(thread,
         [held, requests = take_all(lanes_[thread].requests)](RpcDoor& door) { door.add(*requests, *held); });
  }
}

void RpcPort::receive(MessageParts parts, TimePoint now) {
  if (parts.size() < 2 || !fits_address(parts.front())) {  // no ZeroMQ library sends this
    ++shared_.counters.requests_refused;
    return;
  }
  const std::string_view routing_id = parts.front().to_string_view();
  Lane& lane = lanes_[thread_of(routing_id)];
  RpcRequest& request = lane.requests.emplace_back();
  append_address_part(request.address, routing_id);
  if (is_secure() && !is_generated(routing_id)) {
    const ConnectionId connection = connection_of(parts.back());
    append_address_part(request.address, {reinterpret_cast<const char*>(&connection), sizeof connection});
  }
  const MessageParts envelope = parts.subspan(1, parts.size() - 2);
  request.has_valid_envelope =
      envelope.size() <= kMaxEnvelopeParts && std::all_of(envelope.begin(), envelope.end(), fits_address);
  if (request.has_valid_envelope) {
    for (const zmq::message_t& part : envelope) append_address_part(request.address, part.to_string_view());
  }
  request.body = std::move(parts.back());
  request.came = now;
  lane.held.add(request.memory_bytes());
}

/// Generated routing ids count up, so new connections go round the threads.
std::size_t RpcPort::thread_of(std::string_view routing_id) const {
  const auto serial = serial_of(routing_id);
  return (serial ? *serial : std::hash<std::string_view>()(routing_id)) % lanes_.size();
}

void RpcPort::send(std::size_t thread, std::vector<RpcReply>& replies) {
  if (thread == 0) return send_now(replies);
  lanes_.front().inbox->post([this, taken = take_all(replies)] { send_now(*taken); });
}

void RpcPort::send_now(std::vector<RpcReply>& replies) {
  for (RpcReply& reply : replies) {
    std::string_view rest = reply.address;
    const std::string_view routing_id = pop_address_part(rest);
    SendResult result = has_left(routing_id, rest) ? SendResult::unreachable
                                                   : send_part(socket_, copied_message(routing_id), true);
    while (!rest.empty() && result == SendResult::queued)
      result = send_part(socket_, copied_message(pop_address_part(rest)), true);
    if (result == SendResult::queued) result = send_part(socket_, std::move(reply.body));
    if (result == SendResult::queued) continue;
    if (result == SendResult::unreachable)
      tell(thread_of(routing_id), [id = std::string(routing_id)](RpcDoor& door) { door.note_left(id); });
    ++shared_.counters.replies_dropped;
    // A client that asks several nodes leaves once it has its answer.
    if (result == SendResult::full) dropped_.say(shared_, kClientStalled);
  }
  replies.clear();
  awaited().touched();
}

bool RpcPort::has_left(std::string_view routing_id, std::string_view& rest_of_address) {
  if (!is_secure() || is_generated(routing_id)) return false;
  ConnectionId connection;
  std::memcpy(&connection, pop_address_part(rest_of_address).data(), sizeof connection);
  guard_->catch_up();
  return !guard_->is_open(connection);
}

}  // namespace dkv::runtime
