#include "actors/runtime/zmq/local_door.hpp"

#include <future>

#include "messages/codec/little_endian.hpp"
#include "messages/no_reply.hpp"

namespace dkv::runtime {

namespace {

Error not_running() { return {Errc::unavailable, "this node is not running; retry on another node"}; }

}  // namespace

void LocalDoor::open(Inbox& main_inbox) {
  const std::lock_guard lock(mutex_);
  inbox_ = &main_inbox;
}

void LocalDoor::refuse() {
  const std::lock_guard lock(mutex_);
  refusing_ = true;
}

void LocalDoor::close() {
  const std::lock_guard lock(mutex_);
  refusing_ = true;
  inbox_ = nullptr;
  waiting_.clear();
}

Envelope LocalDoor::envelope_of(std::string connection, rpc::Request&& request) const {
  Origin origin{kLocalDoor, std::move(connection), asked_by(request), boot_now()};
  if (!origin.connection.empty()) origin.summary = RequestSummary(request);
  return {{shared_.options.self, Role::client, {}},
          {shared_.options.self, Role::router, {}},
          ClientRequest{std::move(origin), std::move(request)}};
}

rpc::Reply LocalDoor::call(rpc::Request request, std::chrono::milliseconds timeout) {
  const std::uint64_t request_id = request.request_id;
  const bool wrote = rpc::has_writes(request);
  auto promise = std::make_shared<std::promise<rpc::Reply>>();
  std::future<rpc::Reply> future = promise->get_future();
  std::vector<rpc::Request> requests;
  requests.push_back(std::move(request));
  const std::uint64_t number =
      submit_in_order(std::move(requests),
                      [kept = std::move(promise)](rpc::Reply reply) { kept->set_value(std::move(reply)); });
  if (future.wait_for(timeout) != std::future_status::ready) {
    const std::lock_guard lock(mutex_);
    waiting_.erase(number);
  }
  try {
    rpc::Reply reply = future.get();
    reply.request_id = request_id;
    return reply;
  } catch (const std::future_error&) {  // the timeout or close() has destroyed the promise
    return {request_id, rpc::no_reply(wrote)};
  }
}

std::uint64_t LocalDoor::submit_in_order(std::vector<rpc::Request> requests, OnReply on_reply) {
  const std::lock_guard lock(mutex_);
  if (inbox_ == nullptr || refusing_) {
    for (const rpc::Request& request : requests) on_reply({request.request_id, not_running()});
    return 0;
  }
  waiting_.emplace(++last_number_, Group{std::move(on_reply), requests.size()});
  std::string connection;
  append_little_endian(connection, last_number_);
  for (rpc::Request& request : requests) inbox_->post(envelope_of(connection, std::move(request)));
  return last_number_;
}

void LocalDoor::submit(std::vector<rpc::Request> requests) {
  std::vector<rpc::Reply> refused;
  {
    const std::lock_guard lock(mutex_);
    for (rpc::Request& request : requests) {
      if (inbox_ == nullptr || refusing_) {
        refused.push_back({request.request_id, not_running()});
      } else {
        ++submitted_;
        inbox_->post(envelope_of({}, std::move(request)));
      }
    }
  }
  if (!refused.empty()) shared_.options.on_replies(std::move(refused));
}

void LocalDoor::reply(ClientReply&& reply) {
  if (reply.origin.connection.empty()) {
    replies_.push_back(std::move(reply.reply));
    return;
  }
  const std::lock_guard lock(mutex_);
  const auto found = waiting_.find(get_little_endian<std::uint64_t>(reply.origin.connection));
  if (found == waiting_.end()) {
    ++shared_.counters.late_replies;
    return;
  }
  found->second.on_reply(std::move(reply.reply));
  if (--found->second.unanswered == 0) waiting_.erase(found);
}

void LocalDoor::end_turn() {
  if (replies_.empty()) return;
  {
    const std::lock_guard lock(mutex_);
    submitted_ -= replies_.size();
  }
  const std::size_t count = replies_.size();
  shared_.options.on_replies(std::exchange(replies_, {}));
  replies_.reserve(count);  // the next turn is likely to have as many
}

std::uint64_t LocalDoor::owed() {
  const std::lock_guard lock(mutex_);
  return waiting_.size() + submitted_;
}

}  // namespace dkv::runtime
