#include "gateway/server/http/server/answer_writer.hpp"

#include <algorithm>

#include "gateway/server/http/server/slice.hpp"

namespace dkv::http {

namespace {
/// After so many bytes of a large answer, a connection lets others have its thread.
constexpr std::size_t kSentPerTurn = std::size_t{256} << 10;
}  // namespace

[[gnu::noinline]] void AnswerWriter::append_body(std::shared_ptr<const std::string> body, Gate& gate,
                                                 SenderId sender) {
  large_ = std::make_unique<Large>(gate, sender);
  large_->body = std::move(body);
}

void AnswerWriter::hold(Reservation memory, Gate& gate) {
  if (size() <= kSmallBytes) return;
  if (!large_) large_ = std::make_unique<Large>(gate, memory.sender());
  large_->space.memory() = std::move(memory);
}

std::size_t AnswerWriter::size() const {
  if (!large_) return text_.size();
  if (const Spool* spool = large_->space.spool()) return spool->size();
  return text_.size() + (large_->body ? large_->body->size() : 0);
}

[[gnu::flatten]] AnswerWriter::Flushed AnswerWriter::flush(Transport& transport, std::size_t& effort) {
  const Flushed flushed = large_ ? flush_large(transport, effort)
                                 : send(transport, std::string_view(text_).substr(sent_), false, effort);
  if (flushed != Flushed::all) return flushed;
  text_.clear();
  sent_ = 0;
  has_waited_ = false;
  return flushed;
}

void AnswerWriter::skip(std::size_t bytes, std::size_t& effort) {
  sent_ += bytes;
  effort += Slice::kEffortPerTransfer + bytes;
}

/// What the client does not take of a spool is read again, so a slow client holds no buffer.
[[gnu::noinline]] AnswerWriter::Flushed AnswerWriter::flush_large(Transport& transport, std::size_t& effort) {
  const auto send_from = [&](std::string_view bytes, std::size_t offset, bool more) {
    return send(transport, bytes.substr(offset, kSentPerTurn), more, effort);
  };
  Flushed flushed = Flushed::all;
  if (const Spool* spool = large_->space.spool()) {
    std::string piece;
    flushed = spool->read(sent_, kSentPerTurn, piece) ? send_from(piece, 0, false) : Flushed::failed;
  } else {
    const auto& body = large_->body;
    if (sent_ < text_.size()) flushed = send_from(text_, sent_, body != nullptr);
    if (body && sent_ >= text_.size()) flushed = send_from(*body, sent_ - text_.size(), false);
  }
  if (flushed != Flushed::all) return flushed;
  if (sent_ < size()) return Flushed::part;
  large_.reset();
  trim(kSmallBytes);
  return flushed;
}

AnswerWriter::Flushed AnswerWriter::send(Transport& transport, std::string_view bytes, bool more,
                                         std::size_t& effort) {
  while (!bytes.empty()) {
    const auto sent = transport.send(bytes, more);
    if (sent.status == Transport::Status::closed) return Flushed::failed;
    if (sent.status != Transport::Status::done) {
      const auto now = Pace::Clock::now();
      has_waited_ ? pace_.update(sent_, now) : pace_.begin(sent_, now);
      has_waited_ = true;
      return Flushed::blocked;
    }
    bytes.remove_prefix(sent.bytes);
    sent_ += sent.bytes;
    effort += Slice::kEffortPerTransfer + sent.bytes;
  }
  return Flushed::all;
}

void AnswerWriter::move_to_spool(SpoolFolder& folder) {
  const std::size_t of_text = std::min(sent_, text_.size());
  const std::string_view head = std::string_view(text_).substr(of_text);
  const std::string_view body = large_->body ? std::string_view(*large_->body).substr(sent_ - of_text) : "";
  if (!large_->space.move_to_spool(folder, size() - sent_, {head, body}, SpoolFolder::IfFull::revoke)) return;
  std::string().swap(text_);
  large_->body.reset();
  sent_ = 0;
  has_waited_ = false;
}

}  // namespace dkv::http
