#include "actors/runtime/zmq/local_door.hpp"

#include <cstring>

#include "messages/no_reply.hpp"

namespace dkv::runtime {

namespace {

std::string to_connection(std::uint64_t number) {
  std::string bytes(sizeof(number), '\0');
  std::memcpy(bytes.data(), &number, sizeof(number));
  return bytes;
}

std::uint64_t to_number(const std::string& connection) {
  std::uint64_t number = 0;
  DKV_ASSERT(connection.size() == sizeof(number));
  std::memcpy(&number, connection.data(), sizeof(number));
  return number;
}

Error not_running() { return {Errc::unavailable, "this node is not running; retry on another node"}; }

}  // namespace

void LocalDoor::Slot::fill(rpc::Reply value) {
  // Notified under the lock: the waiter may let go of the slot as soon as it sees the reply.
  const std::lock_guard lock(mutex);
  reply = std::move(value);
  filled.notify_one();
}

void LocalDoor::Slot::close() {
  const std::lock_guard lock(mutex);
  closed = true;
  filled.notify_one();
}

bool LocalDoor::Slot::wait(std::chrono::milliseconds timeout) {
  std::unique_lock lock(mutex);
  return filled.wait_for(lock, timeout, [this] { return closed || reply.has_value(); });
}

void LocalDoor::open(Inbox& main_inbox) {
  const std::lock_guard lock(mutex_);
  inbox_ = &main_inbox;
}

void LocalDoor::refuse() {
  const std::lock_guard lock(mutex_);
  refusing_ = true;
}

void LocalDoor::close() {
  std::unordered_map<std::uint64_t, std::shared_ptr<Slot>> left;
  {
    const std::lock_guard lock(mutex_);
    refusing_ = true;
    inbox_ = nullptr;
    left.swap(waiting_);
  }
  for (auto& [number, slot] : left) slot->close();
}

Envelope LocalDoor::envelope_of(std::string connection, rpc::Request request) const {
  return {{shared_.options.self, Role::client, {}},
          {shared_.options.self, Role::router, {}},
          ClientRequest{Origin{kLocalDoor, std::move(connection), asked_by(request), boot_now()},
                        std::move(request)}};
}

rpc::Reply LocalDoor::call(rpc::Request request, std::chrono::milliseconds timeout) {
  const std::uint64_t request_id = request.request_id;
  const bool wrote = rpc::has_writes(request);
  const auto slot = std::make_shared<Slot>();
  std::uint64_t number = 0;
  {
    const std::lock_guard lock(mutex_);
    if (inbox_ == nullptr || refusing_) {
      return {request_id, not_running()};
    }
    number = ++last_number_;
    waiting_.emplace(number, slot);
    inbox_->post(envelope_of(to_connection(number), std::move(request)));
  }
  if (!slot->wait(timeout)) {
    const std::lock_guard lock(mutex_);
    waiting_.erase(number);
  }
  // The reply may have come between giving up and leaving the list.
  const std::lock_guard lock(slot->mutex);
  if (!slot->reply) return {request_id, rpc::no_reply(wrote)};
  slot->reply->request_id = request_id;
  return std::move(*slot->reply);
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

void LocalDoor::reply(ClientReply reply) {
  if (reply.origin.connection.empty()) {
    replies_.push_back(std::move(reply.reply));
    return;
  }
  std::shared_ptr<Slot> slot;
  {
    const std::lock_guard lock(mutex_);
    const auto found = waiting_.find(to_number(reply.origin.connection));
    if (found == waiting_.end()) {
      ++shared_.counters.late_replies;
      return;
    }
    slot = std::move(found->second);
    waiting_.erase(found);
  }
  slot->fill(std::move(reply.reply));
}

void LocalDoor::end_turn() {
  if (replies_.empty()) return;
  {
    const std::lock_guard lock(mutex_);
    submitted_ -= replies_.size();
  }
  shared_.options.on_replies(std::exchange(replies_, {}));
}

std::uint64_t LocalDoor::owed() {
  const std::lock_guard lock(mutex_);
  return waiting_.size() + submitted_;
}

}  // namespace dkv::runtime
