#include "actors/runtime/zmq/local_door.hpp"

#include <future>

#include "messages/no_reply.hpp"
#include "topology/endpoint.hpp"

namespace dkv::runtime {

void LocalDoor::open(Inbox& main_inbox, std::thread::id main_thread) {
  const std::lock_guard lock(mutex_);
  inbox_ = &main_inbox;
  main_thread_ = main_thread;
}

void LocalDoor::refuse() {
  const std::lock_guard lock(mutex_);
  inbox_ = nullptr;
  main_thread_ = std::thread::id();
}

rpc::Reply LocalDoor::call(rpc::Request request, std::chrono::milliseconds timeout) {
  rpc::Reply none{request.request_id, rpc::no_reply(rpc::has_writes(request))};
  auto promise = std::make_shared<std::promise<rpc::Reply>>();
  std::future<rpc::Reply> future = promise->get_future();
  const auto is_over = std::make_shared<std::atomic<bool>>(false);
  submit(make_call(std::move(request), [this, is_over, kept = std::move(promise)](CallPtr call) {
    if (!is_over->exchange(true)) return kept->set_value(std::move(call->reply));
    ++owed_;
    ++shared_.counters.late_replies;
  }));
  if (future.wait_for(timeout) == std::future_status::ready && *is_over) return future.get();
  if (is_over->exchange(true)) return future.get();  // the reply has just come
  --owed_;                                           // it is late or lost, and a stop need not wait for it
  return none;
}

void LocalDoor::submit(CallPtr call) {
  if (main_thread_.load(std::memory_order_relaxed) == std::this_thread::get_id()) {
    ++owed_;
    return own_.push_back(std::move(call));
  }
  if (const std::lock_guard lock(mutex_); inbox_ != nullptr) {
    ++owed_;
    return inbox_->post(envelope_of(std::move(call), boot_now()));
  }
  return_call(std::move(call),
              {0, Error{Errc::unavailable, "this node is not running; retry on another node"}});
}

void LocalDoor::drain(std::vector<Envelope>& arrived, TimePoint now) {
  for (CallPtr& call : own_) arrived.push_back(envelope_of(std::move(call), now));
  own_.clear();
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
  const NodeId self = shared_.options.self;
  return {{self, Role::client, {}}, {self, Role::router, {}}, ClientRequest{std::move(call)}};
}

void LocalDoor::reply(CallPtr call) {
  --owed_;
  return_call(std::move(call));
}

}  // namespace dkv::runtime
