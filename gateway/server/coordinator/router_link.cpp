#include "gateway/server/coordinator/router_link.hpp"

#include <algorithm>
#include <cerrno>
#include <sys/eventfd.h>
#include <system_error>

#include "gateway/server/coordinator/shard_outages.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/own_bytes.hpp"

namespace dkv {

void RouterLink::Options::charge(Call& call) const {
  if (!std::ranges::all_of(call.request.operations, writes))
    call.request.read_charge = std::make_shared<ReadCharge>(read_values, call.origin.sender);
}

RouterLink::RouterLink(Options options)
    : options_(std::move(options)),
      replies_(std::make_shared<Replies>(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))) {
  if (descriptor() < 0) throw std::system_error(errno, std::system_category(), "eventfd");
}

std::string RouterLink::new_connection() {
  static std::atomic<std::uint64_t> last = 0;
  std::string connection;
  append_little_endian(connection, ++last);
  return connection;
}

CallPtr RouterLink::independent_call(const rpc::Request& request, std::function<void(CallPtr)> on_reply) {
  CallPtr call = make_call(request, std::move(on_reply));
  const auto bytes = std::make_shared<std::string>();
  own_bytes(call->request.operations, *bytes);
  call->request.owner = bytes;
  return call;
}

void RouterLink::send(const rpc::Request& request) {
  CallPtr call = independent_call(request, [replies = replies_, resets = replies_->resets](CallPtr answered) {
    answered->request.owner.reset();
    const std::lock_guard lock(replies->mutex);
    if (resets != replies->resets) return;
    replies->answered.push_back(std::move(answered));
    replies->update_event();
  });
  const auto named = sender_by_client_.find(request.client_id);
  call->origin.sender = named != sender_by_client_.end() ? named->second : sender_;
  options_.charge(*call);
  call->origin.abandoned = abandoned_;
  unsent_.push_back(std::move(call));
}

/// Waits share a client id.
void RouterLink::begin_call(const Call& call) {
  if (call.request.client_id != 0 && !call.request.wait)
    sender_by_client_.emplace(call.request.client_id, call.origin.sender);
}

void RouterLink::end_call(const Call& call) {
  const auto named = sender_by_client_.find(call.request.client_id);
  if (named != sender_by_client_.end() && !call.request.wait) sender_by_client_.erase(named);
}

void RouterLink::flush() {
  if (unsent_.empty()) return;
  const std::string connection = new_connection();
  for (CallPtr& call : std::exchange(unsent_, {})) {
    call->origin.connection = connection;
    options_.submit(std::move(call));
  }
}

std::optional<rpc::Reply> RouterLink::receive() {
  const std::lock_guard lock(replies_->mutex);
  if (replies_->answered.empty()) return std::nullopt;
  rpc::Reply reply = std::move(replies_->answered.front()->reply);
  replies_->answered.pop_front();
  replies_->update_event();
  return reply;
}

void RouterLink::note_outage(ShardId shard, ReadMode read, const std::string& problem) {
  if (options_.outages) options_.outages->note(shard, ShardOutages::use_of(read), problem);
}

Result<void> RouterLink::check_outage(ShardId shard, ReadMode read) {
  return options_.outages ? options_.outages->check(shard, ShardOutages::use_of(read)) : Result<void>();
}

void RouterLink::abandon() { *std::exchange(abandoned_, std::make_shared<std::atomic<bool>>(false)) = true; }

void RouterLink::reset() {
  abandon();
  unsent_.clear();
  const std::lock_guard lock(replies_->mutex);
  ++replies_->resets;
  replies_->answered.clear();
  replies_->update_event();
}

void RouterLink::wake() {
  const std::lock_guard lock(replies_->mutex);
  replies_->is_woken = true;
  replies_->update_event();
}

void RouterLink::clear_wake() {
  const std::lock_guard lock(replies_->mutex);
  replies_->is_woken = false;
  replies_->update_event();
}

void RouterLink::Replies::update_event() {
  const bool must_be_readable = is_woken || !answered.empty();
  if (std::exchange(is_readable, must_be_readable) == must_be_readable) return;
  eventfd_t count = 0;
  static_cast<void>(must_be_readable ? ::eventfd_write(event.get(), 1) : ::eventfd_read(event.get(), &count));
}

}  // namespace dkv
