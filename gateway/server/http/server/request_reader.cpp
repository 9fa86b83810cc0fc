#include "gateway/server/http/server/request_reader.hpp"

#include <array>

#include "gateway/server/http/server/slice.hpp"

namespace dkv::http {

[[gnu::flatten]] RequestReader::Received RequestReader::receive(Transport& transport, std::size_t& effort) {
  std::array<char, kUncountedBytes> piece;
  const bool is_large_body = upload_ && upload_->is_slow_to_receive();
  char* const data = is_large_body ? input_.room(kSmallBytes) : piece.data();
  const auto received = transport.receive(data, is_large_body ? kSmallBytes : piece.size());
  if (received.status == Transport::Status::closed) return Received::closed;
  if (received.status != Transport::Status::done) {
    is_readable_ = false;
    return Received::none;
  }
  effort += Slice::kEffortPerTransfer + received.bytes;
  is_large_body ? input_.add(received.bytes) : input_.append({data, received.bytes});
  // epoll reports more input, but not again that the client has ended. More of a large body comes soon.
  is_readable_ = !received.is_drained || has_ended_ || is_large_body;
  return Received::some;
}

void RequestReader::add_input(std::string_view bytes, std::size_t& effort) {
  effort += Slice::kEffortPerTransfer + bytes.size();
  input_.append(bytes);
  is_readable_ = bytes.size() == kUncountedBytes || has_ended_;
}

Head RequestReader::parse_again() const {
  Head head = std::get<Head>(parse_head(upload_ ? upload_->head() : input().substr(0, head_bytes_), limits_));
  head.body = upload_ ? upload_->body() : body();
  if (upload_) head.fields.trailer_lines = upload_->trailer();
  return head;
}

bool RequestReader::is_head_request() const {
  const std::string_view head = upload_ ? upload_->head() : input();
  return head.starts_with("HEAD ") || head.starts_with("\r\nHEAD ");
}

Upload& RequestReader::begin_upload(bool is_chunked, Gate& gate, SenderId sender) {
  upload_ =
      std::make_unique<Upload>(input().substr(0, head_bytes_),
                               is_chunked ? std::nullopt : std::optional(body_bytes_), limits_, gate, sender);
  input_.consume(head_bytes_);
  set_lengths(0, 0);
  return *upload_;
}

std::optional<Refusal> RequestReader::feed_upload() {
  auto taken = upload_->take(input());
  if (auto* refusal = std::get_if<Refusal>(&taken)) return std::move(*refusal);
  input_.consume(std::get<std::size_t>(taken));
  if (upload_->is_whole()) trim(0);
  return std::nullopt;
}

[[gnu::noinline]] void RequestReader::end_upload() { upload_.reset(); }

bool RequestReader::is_body_late() {
  return pace_.is_late(received_bytes(), Pace::Clock::now(), upload_ && upload_->space().may_be_slow());
}

void RequestReader::discard() {
  input_.release();
  end_upload();
}

std::size_t RequestReader::drop_input() {
  dropped_bytes_ += input().size();
  input_.release();
  return dropped_bytes_;
}

}  // namespace dkv::http
