#include "actors/primary/change_feed.hpp"

#include <algorithm>

#include "actors/primary/frame_filter.hpp"
#include "actors/reply.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {
// How long a question waits for something to tell.
constexpr Duration kHold = 1s;
// How long it waits after events that it does not want. A watch that opens, or follows a migration, needs to
// know that it has passed them.
constexpr Duration kHoldAfterUnwanted = 20ms;
// Who has not asked for so long has gone: nothing more is kept in memory for it.
constexpr Duration kAsksAgain = 5s;
// Some from every node of the largest cluster.
constexpr std::size_t kMaxQuestions = 4096;
// A frame is larger only with a large value, and a node cannot keep one of those for each shard.
constexpr std::size_t kMaxKeptFrameBytes = 2 * kTargetFrameBytes;

std::uint64_t most_bytes(const peer::ChangesRequest& request) {
  return std::clamp<std::uint64_t>(request.max_bytes, 1, kMaxChangesBytes);
}

/// The last event of these frames that is at or below `committed`, and the length of what leads up to it.
std::pair<Position, std::size_t> committed_part(std::string_view frames, ShardId shard, Seq committed) {
  Position last;
  std::size_t size = 0;
  while (size < frames.size()) {
    const std::size_t length = peek_frame_size(frames.substr(size), shard);
    const auto frame = decode_frame_bounds(frames.substr(size, length));
    DKV_ASSERT(frame.has_value());  // the log checks what it reads
    if (frame->last.seq > committed) break;
    last = frame->last;
    size += length;
  }
  return {last, size};
}
}  // namespace

void ChangeFeed::ask(const Address& from, peer::ChangesRequest request, TimePoint now, Effects& out) {
  // Who asks again has given the first one up: a slow log must not have to read for both.
  const auto is_again = [&](Question& one) {
    const bool is_same = one.from == from && one.request.process == request.process &&
                         one.request.from == request.from && one.request.prefixes == request.prefixes;
    if (is_same) one.request.request = request.request;
    return is_same;
  };
  if (std::any_of(waiting_.begin(), waiting_.end(), is_again)) return;
  if (std::any_of(reading_.begin(), reading_.end(), [&](auto& one) { return is_again(one.second); })) return;
  if (waiting_.size() + reading_.size() >= kMaxQuestions)
    return out.send(from, changes_reply(request, peer::PullOutcome::refused));
  wanted_ = true;
  wanted_until_ = now + kAsksAgain;
  const Position passed = request.from;
  waiting_.push_back({from, std::move(request), now + kHold, passed});
}

void ChangeFeed::committed(const FrameBytes& frame, Position last) {
  const Position prev = std::exchange(recent_end_, last);
  if (!wanted_) return;
  recent_.push_back({prev, last, frame});
  recent_bytes_ += frame->size();
  while (recent_bytes_ > max_recent_bytes_ && recent_.size() > 1) {
    recent_bytes_ -= recent_.front().bytes->size();
    recent_.pop_front();
  }
}

void ChangeFeed::answer(Position at, std::uint64_t clock_ms, TimePoint now, std::uint64_t& next_token,
                        Effects& out) {
  if (!wanted_) return;
  std::erase_if(waiting_, [&](Question& question) {
    if (answer_now(question, at, clock_ms, now, out)) return true;
    if (question.passed == at) return false;
    const std::uint64_t token = next_token++;
    out.send({self_.node, Role::log, self_.shard},
             ReadLog{token, question.passed == peer::kBeginning ? Position{} : question.passed,
                     most_bytes(question.request), true});
    reading_.emplace(token, std::move(question));
    return true;
  });
  decoded_bytes_ = nullptr;
  wanted_ = now < wanted_until_ || !waiting_.empty() || !reading_.empty();
  if (wanted_ && recent_bytes_ <= std::max(max_recent_bytes_, kMaxKeptFrameBytes)) return;
  recent_.clear();
  recent_bytes_ = 0;
}

/// False: not yet, or only by the log.
bool ChangeFeed::answer_now(Question& question, Position at, std::uint64_t clock_ms, TimePoint now,
                            Effects& out) {
  const peer::ChangesRequest& request = question.request;
  peer::ChangesReply reply = changes_reply(request, peer::PullOutcome::ok);
  reply.upto = at;
  if (request.from == peer::kBeginning) return false;
  if (question.passed != at && request.from != Position{}) {
    const std::size_t first = find_recent(question.passed);
    if (first == recent_.size()) return false;
    std::size_t end = first;
    std::size_t bytes = 0;
    while (end < recent_.size() && bytes < most_bytes(request)) bytes += recent_[end++].bytes->size();
    if (request.prefixes.empty()) reply.frames.reserve(bytes);
    for (std::size_t i = first; i < end; ++i) append_frame(recent_[i].bytes, request, reply.frames);
    reply.upto = recent_[end - 1].last;
    reply.clock_ms = clock_ms;
    if (reply.frames.empty()) {
      question.passed = reply.upto;
      question.until = std::min(question.until, now + kHoldAfterUnwanted);
    }
  }
  if (question.passed == at && now < question.until) return false;
  out.send(question.from, std::move(reply));
  return true;
}

void ChangeFeed::append_frame(const FrameBytes& frame, const peer::ChangesRequest& request,
                              std::string& frames) {
  if (request.prefixes.empty()) {
    frames += *frame;
    return;
  }
  if (std::exchange(decoded_bytes_, frame.get()) != frame.get()) {
    auto decoded = decode_frame(*frame);
    DKV_ASSERT(decoded.has_value());  // this primary has packed it
    decoded_ = std::move(*decoded);
  }
  append_wanted_events(decoded_, request.prefixes, frames);
}

/// The frame in which, or before which, `from` is. The size: in or before none of them.
std::size_t ChangeFeed::find_recent(Position from) const {
  const auto after = std::upper_bound(recent_.begin(), recent_.end(), from.seq,
                                      [](Seq seq, const Recent& one) { return seq < one.last.seq; });
  if (after == recent_.end()) return recent_.size();
  // Within a frame it is of the same history if it is of its epoch, for one primary makes an epoch.
  const bool is_within = after->prev.seq < from.seq && after->last.epoch == from.epoch;
  if (after->prev != from && !is_within) return recent_.size();
  return static_cast<std::size_t>(after - recent_.begin());
}

bool ChangeFeed::take(LogRead& message, Position committed, std::uint64_t clock_ms, Effects& out) {
  const auto found = reading_.find(message.token);
  if (found == reading_.end()) return false;
  peer::ChangesReply reply = changes_reply(found->second.request, peer::outcome_of(message.reach));
  reply.upto = committed;
  if (message.reach == LogReach::found) {
    const auto [last, size] = committed_part(message.frames, self_.shard, committed.seq);
    if (size == 0) reply.outcome = peer::PullOutcome::refused;  // `from` was never committed here
    reply.upto = last;
    message.frames.resize(size);
    const std::vector<std::string>& prefixes = found->second.request.prefixes;
    if (prefixes.empty()) {
      reply.frames = std::move(message.frames);
    } else {
      const auto filtered = for_each_frame(message.frames, self_.shard, decode_frame, [&](const auto& frame) {
        append_wanted_events(frame, prefixes, reply.frames);
        return true;
      });
      if (!filtered) reply.outcome = peer::PullOutcome::refused;
    }
    reply.clock_ms = clock_ms;
  }
  out.send(found->second.from, std::move(reply));
  reading_.erase(found);
  return true;
}

bool ChangeFeed::take(const LogReadFailed& message, Position committed, Effects& out) {
  const auto found = reading_.find(message.token);
  if (found == reading_.end()) return false;
  // What is damaged will not be read later either: it is gone, and that is told as a gap.
  const bool is_gone = message.error.code == Errc::corrupt;
  peer::ChangesReply reply =
      changes_reply(found->second.request, is_gone ? peer::PullOutcome::too_old : peer::PullOutcome::refused);
  reply.upto = committed;
  out.send(found->second.from, std::move(reply));
  reading_.erase(found);
  return true;
}

void ChangeFeed::refuse_starts(Effects& out) {
  std::erase_if(waiting_, [&](const Question& one) {
    const bool is_start = one.request.from == Position{};
    if (is_start) out.send(one.from, changes_reply(one.request, peer::PullOutcome::refused));
    return is_start;
  });
}

void ChangeFeed::refuse_all(Effects& out) {
  for (const Question& one : waiting_)
    out.send(one.from, changes_reply(one.request, peer::PullOutcome::refused));
  for (const auto& [token, one] : reading_)
    out.send(one.from, changes_reply(one.request, peer::PullOutcome::refused));
  waiting_.clear();
  reading_.clear();
}

TimePoint ChangeFeed::wake_at() const {
  TimePoint wake = kNever;
  for (const Question& one : waiting_) wake = std::min(wake, one.until);
  return wake;
}

}  // namespace dkv
