#include "gateway/server/http/server/call_stream/reply_writer.hpp"

#include "messages/stream.hpp"

namespace dkv::http {

bool reserve_part(const Gate& gate, Reservation& held, SenderId sender, std::size_t bytes) {
  constexpr std::size_t kParts = 4;
  if (bytes <= gate.budget()->limit() / kParts && gate.reserve(held, sender, bytes)) return true;
  gate.budget()->note_refusal();
  return false;
}

ReplyWriter::ReplyWriter(Shared& shared, const Slice& slice, const ShardNames& names, SenderId sender,
                         Clock::time_point opened_at)
    : answers_(shared.answers),
      slice_(slice),
      names_(names),
      sender_(sender),
      opened_at_(opened_at),
      writer_(Pace(shared.limits.transfer_timeout, shared.limits.min_bytes_per_second)) {}

bool ReplyWriter::reserve(std::size_t value_bytes) {
  constexpr std::size_t kRefusalBytes = 128;  // a refusal would save nothing
  return value_bytes <= kRefusalBytes || !is_full() ||
         reserve_part(answers_, memory_, sender_, unsent_bytes() + value_bytes);
}

void ReplyWriter::add(const rpc::Reply& reply) {
  if (message_.empty()) {
    const auto time = std::max(slice_.now() - opened_at_, Clock::duration::zero());
    stream::append_stamp(message_, static_cast<std::uint64_t>(time / std::chrono::milliseconds(1)),
                         names_.version());
  }
  stream::append_reply(message_, reply);
  if (message_.size() >= kSmallBytes) end_message();
}

void ReplyWriter::end_message() {
  if (message_.empty()) return;
  append_frame_head(frames_, Opcode::binary, message_.size());
  frames_ += message_;
  message_.clear();
}

void ReplyWriter::add_close(CloseCode code) {
  end_message();
  append_close_frame(frames_, code, "answered");  // a proxy's own close has the same codes
}

bool ReplyWriter::flush(Transport& transport, std::size_t& effort) {
  end_message();
  auto flushed = AnswerWriter::Flushed::all;
  while (flushed == AnswerWriter::Flushed::all && !empty()) {
    if (writer_.empty()) writer_.text().swap(frames_);
    flushed = writer_.flush(transport, effort);
  }
  is_full() ? answers_.count(memory_, sender_, unsent_bytes()) : memory_.release();
  if (empty()) trim(4 * kSmallBytes);
  return flushed != AnswerWriter::Flushed::failed;
}

void ReplyWriter::trim(std::size_t kept_bytes) {
  if (message_.capacity() > kept_bytes) message_.shrink_to_fit();
  if (frames_.capacity() > kept_bytes) frames_.shrink_to_fit();
  writer_.trim(kept_bytes);
}

}  // namespace dkv::http
