#include "gateway/server/http/server/transport.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace dkv::http {

namespace {

/// Key updates are handshake messages too. They cost the event loop time and need no token.
constexpr int kMaxHandshakeMessages = 64;

/// This many sessions keep their record buffers, about 34 KiB each. The others allocate them for each record.
constexpr int kMaxBufferedSessions = 256;
std::atomic<int> buffered_sessions{0};

/// SSL_get_error() needs an empty queue. Checking is much cheaper than clearing.
void clear_tls_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

/// Repeats an interrupted socket call. `blocked`: the status for EAGAIN.
template <class Call>
Transport::Transfer transfer_with(Transport::Status blocked, const Call& call) {
  while (true) {
    const ssize_t bytes = call();
    if (bytes > 0) return {Transport::Status::done, static_cast<std::size_t>(bytes)};
    if (bytes < 0 && errno == EAGAIN) return {blocked};
    if (bytes == 0 || errno != EINTR) return {};
  }
}

}  // namespace

Transport::~Transport() {
  end_session();
  ::close(fd_);
}

std::string Transport::peer_address() const {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  std::array<char, NI_MAXHOST> host{};
  const bool is_known =
      ::getpeername(fd_, generic, &size) == 0 &&
      ::getnameinfo(generic, size, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST) == 0;
  return is_known ? host.data() : "an unknown address";
}

Transport::Status Transport::detect_tls() {
  char first = 0;
  const Transfer peeked =
      transfer_with(Status::needs_input, [&] { return ::recv(fd_, &first, 1, MSG_DONTWAIT | MSG_PEEK); });
  is_tls_ = first == SSL3_RT_HANDSHAKE;
  return peeked.status;
}

Transport::Status Transport::shake_hands(TlsContext& context, std::string& problem) {
  if (!session_ && !start_session(context)) return Status::closed;
  ERR_clear_error();
  const int result = SSL_accept(session_.get());
  const Status status = result == 1 ? Status::done : status_after(result);
  problem = tls::take_error();
  if (status == Status::done) {
    // Nothing answers the client's last message. With Nagle's algorithm, it would wait 40 ms for the ACK.
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
    keeps_buffers_ = buffered_sessions < kMaxBufferedSessions;
    if (keeps_buffers_) {
      ++buffered_sessions;
      SSL_clear_mode(session_.get(), SSL_MODE_RELEASE_BUFFERS);
    }
  }
  return status;
}

Transport::Transfer Transport::receive(char* data, std::size_t size) {
  if (!session_) return read_socket(data, size);
  is_socket_drained_ = false;
  std::size_t bytes = 0;
  clear_tls_errors();
  if (SSL_read_ex(session_.get(), data, size, &bytes) != 1) return {status_after(0)};
  return {Status::done, bytes, is_socket_drained_ && !has_buffered_input()};
}

bool Transport::has_peer_ended() const {
  pollfd socket{fd_, POLLRDHUP, 0};
  return ::poll(&socket, 1, 0) > 0;
}

bool Transport::has_buffered_input() const { return session_ && SSL_has_pending(session_.get()) == 1; }

Transport::Transfer Transport::send(std::string_view bytes, bool more) {
  sends_more_ = more;
  if (!session_) return write_socket(bytes);
  std::size_t sent = 0;
  clear_tls_errors();
  if (SSL_write_ex(session_.get(), bytes.data(), bytes.size(), &sent) == 1) return {Status::done, sent};
  // Only a client that stops within a handshake message can make a write wait for input.
  return {status_after(0) == Status::needs_output ? Status::needs_output : Status::closed};
}

void Transport::end_sending() {
  end_session();
  ::shutdown(fd_, SHUT_WR);
}

/// OpenSSL's own socket BIO could block, would raise SIGPIPE, and hides whether a read was short.
bool Transport::start_session(TlsContext& context) {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "transport");
    DKV_ASSERT(made != nullptr);
    BIO_meth_set_read_ex(made, on_read);
    BIO_meth_set_write_ex(made, on_write);
    BIO_meth_set_ctrl(made,
                      [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
    return made;
  }();
  session_ = context.new_session();
  BIO* bio = session_ ? BIO_new(method) : nullptr;
  if (bio == nullptr) return false;
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(session_.get(), bio, bio);
  SSL_set_msg_callback(session_.get(), on_message);
  SSL_set_msg_callback_arg(session_.get(), this);
  return true;
}

/// Sends close_notify if the socket has room. Without it, clients report a truncated stream.
void Transport::end_session() {
  if (!session_) return;
  sends_more_ = false;
  if (!has_failed_ && SSL_is_init_finished(session_.get()) == 1) SSL_shutdown(session_.get());
  session_.reset();
  if (keeps_buffers_) --buffered_sessions;
  ERR_clear_error();
}

Transport::Status Transport::status_after(int result) {
  const int error = SSL_get_error(session_.get(), result);
  if (error == SSL_ERROR_WANT_READ) return Status::needs_input;
  if (error == SSL_ERROR_WANT_WRITE) return Status::needs_output;
  has_failed_ = error != SSL_ERROR_ZERO_RETURN;
  return Status::closed;
}

Transport::Transfer Transport::read_socket(char* data, std::size_t size) const {
  Transfer read = transfer_with(Status::needs_input, [&] { return ::recv(fd_, data, size, MSG_DONTWAIT); });
  read.is_drained = read.bytes < size;
  return read;
}

Transport::Transfer Transport::write_socket(std::string_view bytes) const {
  const int flags = MSG_DONTWAIT | MSG_NOSIGNAL | (sends_more_ ? MSG_MORE : 0);
  return transfer_with(Status::needs_output, [&] { return ::send(fd_, bytes.data(), bytes.size(), flags); });
}

int Transport::on_read(BIO* bio, char* data, std::size_t size, std::size_t* bytes) {
  Transport& self = *static_cast<Transport*>(BIO_get_data(bio));
  const Transfer read =
      self.handshake_messages_ > kMaxHandshakeMessages ? Transfer{} : self.read_socket(data, size);
  self.is_socket_drained_ = read.is_drained;
  *bytes = read.bytes;
  BIO_clear_retry_flags(bio);
  if (read.status == Status::needs_input) BIO_set_retry_read(bio);
  return read.status == Status::done ? 1 : 0;
}

int Transport::on_write(BIO* bio, const char* data, std::size_t size, std::size_t* bytes) {
  const Transfer written = static_cast<Transport*>(BIO_get_data(bio))->write_socket({data, size});
  *bytes = written.bytes;
  BIO_clear_retry_flags(bio);
  if (written.status == Status::needs_output) BIO_set_retry_write(bio);
  return written.status == Status::done ? 1 : 0;
}

void Transport::on_message(int is_sent, int, int type, const void*, std::size_t, SSL*, void* transport) {
  if (is_sent == 0 && type == SSL3_RT_HANDSHAKE) ++static_cast<Transport*>(transport)->handshake_messages_;
}

}  // namespace dkv::http
