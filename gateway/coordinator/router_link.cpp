#include "gateway/coordinator/router_link.hpp"

#include <algorithm>
#include <cerrno>
#include <sys/eventfd.h>
#include <system_error>

namespace dkv {

namespace {
/// A shard that leaves the node does not answer. No shard holds a request for this long.
constexpr std::chrono::seconds kLostReplyTimeout{30};
}  // namespace

RouterLink::RouterLink(Options options)
    : options_(std::move(options)), event_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (event_.get() < 0) throw std::system_error(errno, std::system_category(), "eventfd");
}

void RouterLink::send(std::string bytes) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  std::uint64_t id = 0;
  auto request = rpc::decode_request(*owner, id);
  const auto now = std::chrono::steady_clock::now();
  while (!unanswered_.empty() && now - unanswered_.begin()->second.since > kLostReplyTimeout)
    unanswered_.erase(unanswered_.begin());
  Unanswered& entry = unanswered_[++last_id_];
  entry.client_request_id = id;
  entry.since = now;
  if (!request) return add_reply({last_id_, request.error()});
  request->request_id = last_id_;
  request->owner = owner;
  entry.typed = join_types(request->operations);
  if (!std::ranges::all_of(request->operations, writes))
    request->read_charge = entry.charge =
        std::make_shared<ReadCharge>(options_.read_bytes, options_.max_read_bytes);
  unsent_.push_back(std::move(*request));
}

void RouterLink::flush() {
  if (unsent_.empty()) return;
  options_.submit(std::exchange(unsent_, {}), [this](rpc::Reply reply) { add_reply(std::move(reply)); });
}

void RouterLink::add_reply(rpc::Reply reply) {
  {
    const std::lock_guard lock(mutex_);
    replies_.push_back(std::move(reply));
  }
  wake();
}

std::string RouterLink::receive() {
  std::unique_lock lock(mutex_);
  if (replies_.empty()) return {};
  rpc::Reply reply = std::move(replies_.front());
  replies_.pop_front();
  lock.unlock();
  const auto entry = unanswered_.extract(reply.request_id);
  if (entry.empty()) return {};  // the descriptor stays readable if more replies wait
  reply.request_id = entry.mapped().client_request_id;
  if (auto* results = std::get_if<std::vector<OperationResult>>(&reply.body))
    part_types(*results, entry.mapped().typed);
  return rpc::encode(reply);
}

void RouterLink::reset() {
  unsent_.clear();
  unanswered_.clear();
}

void RouterLink::wake() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_awake_, true)) static_cast<void>(::eventfd_write(event_.get(), 1));
}

void RouterLink::clear_wake() {
  const std::lock_guard lock(mutex_);
  eventfd_t count = 0;
  if (replies_.empty() && std::exchange(is_awake_, false))
    static_cast<void>(::eventfd_read(event_.get(), &count));
}

}  // namespace dkv
