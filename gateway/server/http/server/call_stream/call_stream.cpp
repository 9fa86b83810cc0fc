#include "gateway/server/http/server/call_stream/call_stream.hpp"

#include <array>

namespace dkv::http {

namespace {
/// A stream reads up to 128 KiB before it starts the calls. A TLS record may hold a single byte, so the reads
/// are counted.
constexpr int kStreamReadsPerTurn = 8;
/// An idle stream keeps empty buffers up to this size, so that a steady client causes no allocations.
constexpr std::size_t kIdleStreamBufferBytes = std::size_t{8} << 10;
/// For the client to read the close frame.
constexpr std::chrono::seconds kLingerTime{1};
/// So much input may have filled TCP's window, and more may then wait in the client's kernel.
constexpr std::size_t kBacklogBytes = std::size_t{32} << 10;
/// A client that answers no pings can write again after this time.
constexpr std::chrono::seconds kPongPatience{2};
}  // namespace

CallStream::CallStream(Held& held, Shared& shared, Slice& slice, const ShardNames& names)
    : held_(&held),
      shared_(shared),
      slice_(slice),
      address_(held.connection->address()),
      writer_(shared, slice, names, held.exchange().sender, held.exchange().asked_at) {
  if (held.connection->has_ended()) state_ = State::gone;
  // The client should have waited for the 101.
  reader_.add(held.connection->take_input(), writer_.frames());
}

void CallStream::expect_input(bool has_ended) {
  is_readable_ = true;
  if (has_ended && state_ < State::closing) state_ = State::gone;
  held_->connection->expect_input(has_ended);
}

bool CallStream::has_work() const {
  return state_ != State::gone && !writer_.is_full() && (is_readable_ || reader_.has_calls());
}

bool CallStream::read() {
  if (!has_work() || reader_.has_calls()) return false;
  reader_.clear();
  std::array<char, kUncountedBytes> piece;
  std::size_t bytes = 0;
  for (int reads = 0; reads < kStreamReadsPerTurn && is_readable_; ++reads) {
    const auto received = transport().receive(piece.data(), piece.size());
    if (received.status == Transport::Status::closed) state_ = State::gone;
    // epoll does not report again that the client has ended.
    is_readable_ = received.status == Transport::Status::done &&
                   (!received.is_drained || held_->connection->has_ended());
    reader_.add({piece.data(), received.bytes}, writer_.frames());
    slice_.spend(Slice::kEffortPerTransfer + received.bytes);
    bytes += received.bytes;
    if (reader_.cancel_count() > stream::kMaxOpenCalls) break;  // a flood of them would make a long turn
  }
  slice_.read_clock();  // a deadline must be compared with a time after the call's arrival
  const bool has_stalled = std::exchange(held_->exchange().may_be_cancelled, false) || slice_.has_stalled();
  if (has_stalled && (is_readable_ || bytes >= kBacklogBytes) && state_ < State::closing) ping();
  return true;
}

/// The pong follows all that the client has sent so far.
void CallStream::ping() {
  append_frame_head(writer_.frames(), Opcode::ping, 0);
  awaited_pong_ = (slice_.now() < pong_due_ ? std::max(awaited_pong_, reader_.pongs()) : reader_.pongs()) + 1;
  pong_due_ = slice_.now() + kPongPatience;
}

StreamCall& CallStream::add_call(std::unique_ptr<StreamCall> call) {
  call->owner = this;
  call->index = calls_.size();
  return *calls_.emplace_back(std::move(call));
}

std::unique_ptr<StreamCall> CallStream::remove_call(const StreamCall& call) {
  const std::size_t index = call.index;
  calls_.back()->index = index;
  std::swap(calls_[index], calls_.back());
  auto removed = std::move(calls_.back());
  calls_.pop_back();
  return removed;
}

void CallStream::send_if_full() {
  if (!writer_.is_full() || writer_.is_blocked() || state_ == State::gone) return;
  std::size_t effort = 0;
  if (!writer_.flush(transport(), effort)) state_ = State::gone;
  slice_.spend(effort);
}

void CallStream::close_after_replies(CloseCode code) {
  if (state_ != State::open) return;
  state_ = State::finishing;
  close_code_ = code;
}

Wait CallStream::flush() {
  if (const auto code = reader_.ending()) close_after_replies(*code);
  if (state_ == State::finishing && calls_.empty()) {
    state_ = State::closing;
    reader_.end(close_code_);
    writer_.add_close(close_code_);
  }
  std::size_t effort = 0;
  if (state_ == State::gone || !writer_.flush(transport(), effort)) return {};
  slice_.spend(effort);
  note_backpressure();
  if (!writer_.empty()) return {Wait::For::output, writer_.deadline(), false};
  if (state_ == State::closing) {
    state_ = State::lingering;
    transport().end_sending();
    lingers_until_ = slice_.now() + kLingerTime;
  }
  if (state_ == State::lingering) return {Wait::For::input, lingers_until_, false};
  if (!calls_.empty() || has_work()) return {Wait::For::input, Clock::time_point::max(), false};
  reader_.clear();
  reader_.trim(kIdleStreamBufferBytes);
  writer_.trim(kIdleStreamBufferBytes);
  return {Wait::For::input, {}, true};
}

/// Input that has long waited behind unread replies is as old as after a stall.
void CallStream::note_backpressure() {
  if (writer_.is_full()) {
    if (!full_since_) full_since_ = slice_.now();
  } else if (const auto since = std::exchange(full_since_, {}); since && is_readable_) {
    if (slice_.now() - *since > Slice::kShortestStall) held_->exchange().may_be_cancelled = true;
  }
}

void CallStream::time_out() {
  if (held_->is_idle) return close_after_replies(CloseCode::normal);
  if (writer_.empty()) {
    if (state_ == State::lingering) state_ = State::gone;
    return;
  }
  if (held_->awaits != Wait::For::output) return;
  // The system reports a socket writable only when a third of its buffer is free.
  std::size_t effort = 0;
  if (shared_.stopping || !writer_.flush(transport(), effort) || writer_.is_late()) state_ = State::gone;
}

}  // namespace dkv::http
