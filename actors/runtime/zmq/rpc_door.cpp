#include "actors/runtime/zmq/rpc_door.hpp"

#include <cstring>

#include "messages/limits.hpp"

namespace dkv::runtime {

namespace {

/// Replies that wait for one client: the four largest, or many smaller ones.
constexpr std::size_t kMaxUnreadBytes = std::size_t{64} << 20;
/// And for all together. When it is reached, each may still have its fair share: several that do not read
/// must not silence those who do.
constexpr std::size_t kMaxUnreadBytesOfAll = std::size_t{256} << 20;
constexpr std::size_t kFairShareBytes = std::size_t{1} << 20;
/// Beside them small ones have room: more than any sensible window of a pipelining client, all of whose
/// replies may leave in one turn after a slow sync.
constexpr std::size_t kSmallReplyBytes = 1'024;
constexpr std::size_t kRoomForSmallBytes = std::size_t{16} << 20;
/// What a request may have beyond its limit and still be told so; the codec checks the limit itself.
constexpr std::size_t kSlackBytes = std::size_t{64} << 10;
/// For the replies that are on their way when a node stops.
constexpr std::chrono::milliseconds kLinger{200};

/// As Origin has it.
std::string name_of(Connections::Number number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

Connections::Number number_in(std::string_view name) {
  Connections::Number number = 0;
  if (name.size() == sizeof number) std::memcpy(&number, name.data(), sizeof number);
  return number;
}

}  // namespace

RpcDoor::RpcDoor(Shared& shared) : shared_(shared), clients_({.linger = kLinger}) {
  learn(*shared_.options.topology);
}

Result<void> RpcDoor::bind() {
  return clients_.listen(shared_.self().rpc, ZmtpPeer(kMaxRequestBytes + kSlackBytes), "rpc");
}

void RpcDoor::drain(std::vector<Envelope>& arrived) {
  clients_.drain(requests_);
  if (requests_.empty()) return;
  const TimePoint now = boot_now();
  for (Connections::Arrival& request : requests_)
    take(request.from, std::move(request.message), now, arrived);
  requests_.clear();
  scans_.prune([this](Number number) { return clients_.find(number) == nullptr; });
}

void RpcDoor::take(Number from, ZmtpPeer::Message body, TimePoint now, std::vector<Envelope>& arrived) {
  if (!body) return refuse(from, 0, {Errc::bad_request, "a request is one ZeroMQ message of one part"});
  // The operations are views into the message, which lives as long as the request.
  std::uint64_t request_id = 0;
  auto request = rpc::decode_request(*body, request_id);
  if (!request) return refuse(from, request_id, request.error());
  if (auto refusal = scans_.check(from, *request)) return refuse(from, request_id, std::move(*refusal));
  request->owner = std::move(body);
  Origin origin{kRpcDoor, name_of(from), Asked::node, now, join_types(request->operations)};
  origin.asked = asked_by(*request);
  ++owed_;
  arrived.push_back({Address{shared_.options.self, Role::client, {}},
                     Address{shared_.options.self, Role::router, {}},
                     ClientRequest{std::move(origin), std::move(*request)}});
}

void RpcDoor::refuse(Number to, std::uint64_t request_id, Error error) {
  ++shared_.counters.requests_refused;
  send_reply(to, rpc::Reply{request_id, std::move(error)});
}

void RpcDoor::reply(ClientReply reply) {
  if (owed_ > 0) --owed_;
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.reply.body);
  if (results != nullptr) part_types(*results, reply.origin.typed);
  const Number to = number_in(reply.origin.connection);
  if (auto refusal = scans_.check(to, reply.reply, reply.origin.came)) reply.reply.body = std::move(*refusal);
  send_reply(to, reply.reply);
}

void RpcDoor::send_reply(Number to, const rpc::Reply& reply) {
  const Connection* const client = clients_.find(to);
  if (client == nullptr) return drop("dropped a reply to a client that has gone");
  std::string bytes = rpc::encode(reply);
  if (!fits(*client, bytes.size())) {
    bytes = rpc::encode(rpc::Reply{
        reply.request_id,
        Error{Errc::unknown_outcome, "too many large replies wait to be read; read them, then retry"}});
  }
  if (!fits(*client, bytes.size())) return drop("dropped a reply to a client that does not read its replies");
  clients_.send(to, std::move(bytes));
}

void RpcDoor::drop(const std::string& why) {
  ++shared_.counters.replies_dropped;
  dropped_.say(shared_, why);
}

bool RpcDoor::fits(const Connection& client, std::size_t size) const {
  const bool all_full = clients_.unsent() + size > kMaxUnreadBytesOfAll;
  const std::size_t most =
      (all_full ? kFairShareBytes : kMaxUnreadBytes) + (size < kSmallReplyBytes ? kRoomForSmallBytes : 0);
  return client.unsent() + size <= most;
}

}  // namespace dkv::runtime
