#include "actors/runtime/zmq/connection.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <sys/socket.h>
#include <utility>

namespace dkv::runtime {

namespace {
/// Read at a time: a thousand of the smallest requests.
constexpr std::size_t kReadBytes = std::size_t{16} << 10;
/// What a message counts beside its bytes when it is read: many small ones take long.
constexpr std::size_t kMessageShare = 1'024;
/// Small messages are sent together; to copy one of this size would cost more than a system call.
constexpr std::size_t kPieceBytes = std::size_t{64} << 10;
/// Memory of a connection that has nothing to send.
constexpr std::size_t kKeptBytes = std::size_t{16} << 10;

bool would_wait() { return errno == EAGAIN || errno == EWOULDBLOCK; }
}  // namespace

Connection::Connection(int socket, ZmtpPeer peer)
    : socket_(socket), peer_(std::move(peer)), greeting_(ZmtpPeer::signature()), unsent_(greeting_.size()) {}

bool Connection::receive(std::size_t& room, std::vector<ZmtpPeer::Message>& arrived) {
  static thread_local std::array<char, kReadBytes> buffer;
  while (room > 0) {
    const std::size_t wanted = std::min(room, buffer.size());
    const auto count = ::recv(socket(), buffer.data(), wanted, MSG_DONTWAIT);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return count < 0 && would_wait();
    const auto size = static_cast<std::size_t>(count);
    room -= size;
    const bool was_greeted = is_greeted();
    const std::size_t before = arrived.size();
    std::string answer;
    if (!peer_.take({buffer.data(), size}, answer, arrived)) return false;
    room -= std::min(room, (arrived.size() - before) * kMessageShare);
    if (!was_greeted) {
      greeting_ += answer;
      unsent_ += answer.size();
    } else if (!is_full_) {  // who leaves unread what there is needs no more signs of life
      add_small(answer);
    }
    if (size < wanted) return true;
  }
  return true;
}

void Connection::add_small(std::string_view bytes) {
  last_ += bytes;
  unsent_ += bytes.size();
  if (last_.size() >= kPieceBytes) close_piece();
}

void Connection::close_piece() {
  if (!last_.empty()) pieces_.push_back(std::make_shared<const std::string>(std::exchange(last_, {})));
}

void Connection::begin_message(std::size_t size) {
  const std::size_t before = last_.size();
  peer_.begin_message(last_, size);
  unsent_ += last_.size() - before;
}

void Connection::add(const Bytes& message) {
  begin_message(message->size());
  if (message->size() < kPieceBytes) return add_small(*message);
  close_piece();
  pieces_.push_back(message);
  unsent_ += message->size();
}

void Connection::add(std::string message) {
  if (message.size() >= kPieceBytes) return add(std::make_shared<const std::string>(std::move(message)));
  begin_message(message.size());
  add_small(message);
}

void Connection::flush() {
  is_full_ = false;
  for (;;) {
    const bool greets = !greeting_.empty();
    if (!greets && !is_greeted()) return;
    const std::string& first = greets ? greeting_ : pieces_.empty() ? last_ : *pieces_.front();
    if (first.empty()) return;
    const auto count =
        ::send(socket(), first.data() + sent_, first.size() - sent_, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) {
      is_full_ = would_wait();
      if (!is_full_) forget_unsent();
      return;
    }
    sent_ += static_cast<std::size_t>(count);
    unsent_ -= static_cast<std::size_t>(count);
    if (sent_ < first.size()) continue;
    sent_ = 0;
    if (greets) {
      greeting_.clear();
    } else if (!pieces_.empty()) {
      pieces_.pop_front();
    } else if (last_.capacity() <= kKeptBytes) {
      last_.clear();
    } else {
      std::string().swap(last_);
    }
  }
}

/// Nobody hears this side any more: who reads on comes to the connection's end.
void Connection::forget_unsent() {
  static_cast<void>(::shutdown(socket(), SHUT_WR));  // a message may have been cut off
  greeting_.clear();
  pieces_.clear();
  std::string().swap(last_);
  sent_ = unsent_ = 0;
}

}  // namespace dkv::runtime
