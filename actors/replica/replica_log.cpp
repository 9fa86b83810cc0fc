#include "actors/replica/replica_log.hpp"

#include <utility>

#include "messages/reserved/kinds.hpp"

namespace dkv {

namespace {
// A disk slower than the primary's must not fill the memory.
constexpr std::size_t kMaxUnappliedBytes = std::size_t{64} << 20;
// A log that takes longer to sync a frame counts as stalled.
constexpr Duration kLogPatience = 2s;
// A recovered frame stays decoded until a later one commits it. That takes memory for each event.
constexpr std::size_t kMaxDecodedBytes = std::size_t{1} << 20;

/// Of a frame that was checked when it was received or read.
FrameView decode_checked(std::string_view bytes) {
  auto frame = decode_frame(bytes);
  DKV_ASSERT(frame.has_value());
  return std::move(*frame);
}
}  // namespace

/// The share only holds back frames while some wait for this disk. Otherwise a pull may be the only way to
/// learn that the unapplied ones are committed.
bool ReplicaLog::has_room() const {
  return !state_.copy.throttle().is_full() && unapplied_bytes_ < kMaxUnappliedBytes &&
         (unapplied_bytes_ < state_.copy.share().uncommitted.bytes() || durable_ == head_);
}

/// The newest list is in the frame that began the last epoch.
EpochList ReplicaLog::epochs() const {
  if (state_.snapshot.store_is_partial()) return {};
  if (state_.copy.last().epoch != head_.epoch) {
    const auto first =
        std::ranges::find(unapplied_, head_.epoch, [](const Unapplied& frame) { return frame.last.epoch; });
    if (first != unapplied_.end()) {
      for (const Event& event : decode_checked(*first->bytes).events) {
        if (event.key == kEpochsKey) return EpochList::decode(event.value);
      }
    }
  }
  return state_.copy.reserved().epochs();
}

bool ReplicaLog::has_foreign_tail() const {
  const auto is_foreign = [&](const Event& event) {
    return event.type == EventType::put && traits_of_key(event.key).migrates &&
           state_.topology->owner_of(event.key) != state_.self.shard;
  };
  return std::ranges::any_of(unapplied_, [&](const Unapplied& frame) {
    return std::ranges::any_of(decode_checked(*frame.bytes).events, is_foreign);
  });
}

void ReplicaLog::append(FrameBytes bytes, const FrameView& frame, Effects& out) {
  if (!has_room()) return;  // it is pulled later
  head_ = frame.last();
  out.send(state_.log_address(), AppendFrame{bytes, head_});
  unapplied_bytes_ += bytes->size();
  unapplied_.push_back({head_, std::move(bytes)});
}

void ReplicaLog::append_pulled(std::string_view frames, Epoch newest, Effects& out) {
  while (!frames.empty()) {
    const std::size_t size = peek_frame_size(frames, state_.self.shard);
    if (size == 0 || size > frames.size()) return;  // what is missing is pulled again
    const auto frame = decode_frame(frames.substr(0, size));
    if (!frame || frame->events.empty() || frame->epoch > newest) return;
    if (frame->prev == head_) {
      append(std::make_shared<const std::string>(frames.substr(0, size)), *frame, out);
    } else if (frame->last() > head_) {
      return;
    }
    frames.remove_prefix(size);
  }
}

void ReplicaLog::apply_committed() {
  const Seq upto = state_.options.rules.committed_only ? std::min(commit_, durable_.seq) : durable_.seq;
  while (!unapplied_.empty() && unapplied_.front().last.seq <= upto) {
    std::optional<FrameView>& frame = unapplied_.front().decoded;
    if (!frame) frame = decode_checked(*unapplied_.front().bytes);
    state_.copy.apply(*frame);
    state_.open_ranges.observe(*frame);
    unapplied_bytes_ -= unapplied_.front().bytes->size();
    unapplied_.pop_front();
  }
}

void ReplicaLog::on_recovered(std::vector<FrameBytes> frames) {
  for (FrameBytes& bytes : frames) {
    FrameView frame = decode_checked(*bytes);
    raise_commit(frame.commit);
    durable_ = frame.last();
    unapplied_bytes_ += bytes->size();
    unapplied_.push_back({durable_, std::move(bytes)});
    if (unapplied_bytes_ <= kMaxDecodedBytes) unapplied_.back().decoded = std::move(frame);
    apply_committed();
  }
}

void ReplicaLog::end_at(Position head) {
  head_ = durable_ = head;
  for (; !unapplied_.empty() && unapplied_.back().last > head; unapplied_.pop_back())
    unapplied_bytes_ -= unapplied_.back().bytes->size();
}

void ReplicaLog::drop_unapplied() {
  unapplied_.clear();
  unapplied_bytes_ = 0;
}

void ReplicaLog::restart(Position at) {
  end_at(at);
  commit_ = at.seq;
}

void ReplicaLog::on_durable(Position last) {
  durable_ = std::max(durable_, last);
  has_moved_ = true;
  problem_.clear();
  apply_committed();
}

Inheritance ReplicaLog::hand_over() {
  limit_commit();
  Inheritance all{std::move(state_.copy), head_, durable_, commit_, {}, state_.topology};
  for (Unapplied& frame : unapplied_) all.unapplied.push_back(std::move(frame.bytes));
  return all;
}

void ReplicaLog::end_turn(TimePoint now) {
  excess_.set(unapplied_bytes_ - state_.copy.share().uncommitted.cap(unapplied_bytes_));
  if (durable_ == head_ || std::exchange(has_moved_, false)) moved_at_ = now;
}

bool ReplicaLog::is_moving(TimePoint now) const { return problem_.empty() && now - moved_at_ < kLogPatience; }

}  // namespace dkv
