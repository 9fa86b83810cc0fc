#include "gateway/client/requests/retry_queue.hpp"

#include <algorithm>
#include <vector>

namespace dkv::client {

namespace {
constexpr std::chrono::milliseconds kFirstPause{5};
constexpr std::chrono::milliseconds kLongestPause{100};
/// The time for the reply to a last attempt: a twentieth of the batch's, and at most half a second.
constexpr int kReplyShare = 20;
constexpr std::chrono::milliseconds kLongestReply{500};

/// Moves `due` behind the batch's end if it is too close to that. A transfer may still extend the batch.
Time clear_of_end(const Batch& batch, Time due) {
  const Time end = std::min(batch.deadline, batch.cancel_at);
  const auto reply_time = std::min<Clock::duration>((end - batch.began) / kReplyShare, kLongestReply);
  return due < end && due > end - reply_time ? end + kLongestPause : due;
}
}  // namespace

void RetryQueue::add(Batch& batch, const Share& share, When when) {
  std::chrono::milliseconds delay{};
  if (batch.is_paced) delay = kFirstPause;
  if (when != When::at_once) delay = pause(batch.setbacks++);
  const Time due = Clock::now() + delay;
  shares_.emplace(when == When::after_refusal ? clear_of_end(batch, due) : due, share);
}

void RetryQueue::add_all(const Flight& flight, const std::string& problem, When when) {
  for (const Share& share : flight.shares) {
    Batch* batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    std::vector<std::uint32_t> open;
    for (const std::uint32_t place : batch->places_of(share)) {
      if (batch->finished[place]) continue;
      batch->results[place] = OperationResult::failed(Errc::unavailable, problem);
      open.push_back(place);
    }
    if (!open.empty()) add(*batch, batch->share_of(open), when);
  }
}

std::chrono::milliseconds RetryQueue::pause(std::uint32_t setbacks) {
  const auto longest =
      std::min<std::chrono::milliseconds>(kFirstPause * (1 << std::min(setbacks, 10U)), kLongestPause);
  random_ ^= random_ << 13;
  random_ ^= random_ >> 7;
  random_ ^= random_ << 17;
  const auto half = longest.count() / 2;
  return std::chrono::milliseconds(half + 1 +
                                   static_cast<std::int64_t>(random_ % static_cast<std::uint64_t>(half + 1)));
}

}  // namespace dkv::client
