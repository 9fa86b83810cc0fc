#include "actors/runtime/zmq/local_door.hpp"

#include <functional>
#include <future>

#include "messages/text/no_reply.hpp"
#include "topology/endpoint.hpp"

namespace dkv::runtime {

namespace {

/// Set on a request thread.
thread_local const LocalDoor* own_door = nullptr;
thread_local std::size_t own_thread = 0;

}  // namespace

void LocalDoor::open(std::size_t thread, Inbox& inbox) {
  const std::lock_guard lock(lanes_[thread].mutex);
  lanes_[thread].inbox = &inbox;
}

void LocalDoor::enter(std::size_t thread) {
  own_door = this;
  own_thread = thread;
}

void LocalDoor::refuse(std::size_t thread) {
  const std::lock_guard lock(lanes_[thread].mutex);
  lanes_[thread].inbox = nullptr;
}

/// The call has no connection, so it goes to the main thread.
rpc::Reply LocalDoor::call(rpc::Request request, std::chrono::milliseconds timeout) {
  rpc::Reply none{request.request_id, rpc::no_reply(rpc::has_writes(request))};
  auto promise = std::make_shared<std::promise<rpc::Reply>>();
  std::future<rpc::Reply> future = promise->get_future();
  const auto is_over = std::make_shared<std::atomic<bool>>(false);
  submit(make_call(std::move(request), [this, is_over, kept = std::move(promise)](CallPtr call) {
    if (!is_over->exchange(true)) return kept->set_value(std::move(call->reply));
    ++lanes_.front().owed;
    ++shared_.counters.late_replies;
  }));
  if (future.wait_for(timeout) == std::future_status::ready && *is_over) return future.get();
  if (is_over->exchange(true)) return future.get();  // the reply has just come
  --lanes_.front().owed;                             // it is late or lost, and a stop need not wait for it
  return none;
}

void LocalDoor::submit(CallPtr call) {
  const bool is_own = own_door == this;
  const std::string& connection = call->origin.connection;
  std::size_t thread = is_own ? own_thread : 0;
  if (!is_own && !connection.empty()) thread = std::hash<std::string>()(connection) % lanes_.size();
  call->origin.thread = static_cast<std::uint8_t>(thread);
  Lane& lane = lanes_[thread];
  if (is_own && lane.inbox != nullptr) {
    ++lane.owed;
    return lane.own.push_back(std::move(call));
  }
  if (const std::lock_guard lock(lane.mutex); lane.inbox != nullptr) {
    ++lane.owed;
    return lane.inbox.load()->post(envelope_of(std::move(call), boot_now()));
  }
  return_call(std::move(call),
              {0, Error{Errc::unavailable, "this node is not running; retry on another node"}});
}

[[gnu::flatten]] void LocalDoor::drain(std::size_t thread, std::vector<Envelope>& arrived, TimePoint now) {
  std::vector<CallPtr>& own = lanes_[thread].own;
  for (CallPtr& call : own) arrived.push_back(envelope_of(std::move(call), now));
  own.clear();
}

Envelope LocalDoor::envelope_of(CallPtr call, TimePoint now) {
  const rpc::Request& request = call->request;
  Origin& origin = call->origin;
  origin.door = kLocalDoor;
  origin.asked = asked_by(request);
  origin.came = now;
  if (!origin.connection.empty()) origin.summary = RequestSummary(request);
  // The HTTP API samples its operations itself, but does not know which shards a scan reads.
  if (TrafficSampler& sampler = *shared_.options.sampler; request.scan && sampler.is_on()) {
    const auto own = parse_endpoint(shared_.self().rpc);
    origin.sampled =
        std::make_shared<SampledRequest>(sampler, request.caller, own ? own->host : "", request.scan->shard);
  }
  const Address router = router_address(shared_.options.self, origin.thread);
  return {{router.node, Role::client, router.shard}, router, ClientRequest{std::move(call)}};
}

void LocalDoor::reply(CallPtr call) {
  --lanes_[call->origin.thread].owed;
  return_call(std::move(call));
}

}  // namespace dkv::runtime
