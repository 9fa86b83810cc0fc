#include "gateway/client/watches/http_connection.hpp"

#include <algorithm>
#include <cerrno>
#include <netdb.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#ifndef TCP_NODELAY  // in a unity build, transport.cpp has included the conflicting <linux/tcp.h>
#include <netinet/tcp.h>
#endif
#include <unistd.h>

#include "topology/resolver.hpp"

namespace dkv::client {

namespace {

constexpr std::size_t kReceiveBytes = std::size_t{64} << 10;
constexpr std::size_t kTlsRecordBytes = std::size_t{16} << 10;

/// False at `until`.
bool wait_for(int fd, short events, HttpConnection::Time until) {
  using std::chrono::steady_clock;
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - steady_clock::now()).count();
    pollfd item{fd, events, 0};
    const int ready = ::poll(&item, 1, static_cast<int>(std::clamp<std::int64_t>(left, 0, 60'000)));
    if (ready > 0) return true;
    if (ready == 0 && steady_clock::now() >= until) return false;
    if (ready < 0 && errno != EINTR) return false;
  }
}

bool expect_host(SSL* tls, std::string host) {
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), host.c_str()) == 1) return true;
  SSL_set_hostflags(tls, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  return SSL_set1_host(tls, host.c_str()) == 1 &&
         SSL_ctrl(tls, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data()) == 1;
}

/// Also clears the thread's error queue, which the program's own use of OpenSSL shares.
bool needs_more_input(const SSL* tls, int result) {
  const bool needs_more = SSL_get_error(tls, result) == SSL_ERROR_WANT_READ;
  ERR_clear_error();
  return needs_more;
}

std::unique_ptr<HttpConnection> connect_to_address(const Endpoint& endpoint, HttpConnection::Time until) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICHOST;
  addrinfo* found = nullptr;
  if (::getaddrinfo(endpoint.host.c_str(), std::to_string(endpoint.port).c_str(), &hints, &found) != 0)
    return nullptr;
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(found, &::freeaddrinfo);
  const int fd = ::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return nullptr;
  auto connection = std::make_unique<HttpConnection>(fd);
  const int on = 1;  // the request must not wait for the acknowledgement of the handshake
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  int failed = ::connect(fd, found->ai_addr, found->ai_addrlen) == 0 ? 0 : errno;
  if (failed == EINPROGRESS && wait_for(fd, POLLOUT, until)) {
    socklen_t size = sizeof failed;
    ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &failed, &size);
  }
  if (failed != 0) return nullptr;
  return connection;
}

}  // namespace

std::unique_ptr<HttpConnection> HttpConnection::open(const Endpoint& endpoint, Time until) {
  using std::chrono::steady_clock;
  // Half of the time remains for the last known addresses, in case DNS does not answer.
  const auto addresses = resolve_host(endpoint.host, until - (until - steady_clock::now()) / 2).addresses;
  auto left = static_cast<int>(addresses.size());
  for (const std::string& address : addresses) {
    const Time now = steady_clock::now();
    if (auto connection = connect_to_address({address, endpoint.port}, now + (until - now) / left--))
      return connection;
  }
  return nullptr;
}

HttpConnection::~HttpConnection() {
  SSL_free(tls_);
  ::close(fd_);
}

HttpConnection::Handshake HttpConnection::start_tls(SSL_CTX* context, const std::string& host, Time until) {
  tls_ = SSL_new(context);
  if (tls_ == nullptr) return Handshake::failed;
  SSL_set_bio(tls_, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  SSL_set_verify(tls_, SSL_VERIFY_PEER, nullptr);
  if (!expect_host(tls_, host)) return Handshake::failed;
  for (bool is_first = true;;) {
    ERR_clear_error();
    const int result = SSL_connect(tls_);
    const bool goes_on = result != 1 && needs_more_input(tls_, result);
    const bool was_sent = send_records(until);
    if (SSL_get_verify_result(tls_) != X509_V_OK) return Handshake::bad_certificate;
    if (result == 1 && was_sent) return Handshake::done;
    std::string bytes;
    if (!goes_on || !was_sent || std::chrono::steady_clock::now() >= until || !wait(until) ||
        !receive_raw(bytes))
      return Handshake::failed;
    if (is_first && bytes.starts_with('H')) return Handshake::not_tls;  // "HTTP/"; no TLS record starts so
    is_first = is_first && bytes.empty();
    take_records(bytes);
  }
}

std::string HttpConnection::certificate_problem() const {
  return X509_verify_cert_error_string(SSL_get_verify_result(tls_));
}

bool HttpConnection::send(std::string_view bytes, Time until) {
  if (tls_ == nullptr) return send_raw(bytes, until);
  const bool is_written = SSL_write(tls_, bytes.data(), static_cast<int>(bytes.size())) > 0;
  ERR_clear_error();
  return is_written && send_records(until);
}

bool HttpConnection::wait(Time until) const { return wait_for(fd_, POLLIN, until); }

bool HttpConnection::receive(std::string& into) {
  if (tls_ == nullptr) return receive_raw(into);
  std::string records;
  if (!receive_raw(records)) return false;
  take_records(records);
  ERR_clear_error();
  for (const std::size_t start = into.size();;) {
    const std::size_t before = into.size();
    into.resize(before + kTlsRecordBytes);
    const int size = SSL_read(tls_, into.data() + before, static_cast<int>(kTlsRecordBytes));
    into.resize(before + static_cast<std::size_t>(std::max(size, 0)));
    if (size > 0) continue;
    if (needs_more_input(tls_, size)) return true;
    // The caller must see the last bytes first. This makes the socket report the end to the next call.
    ::shutdown(fd_, SHUT_RDWR);
    return into.size() > start;
  }
}

bool HttpConnection::send_raw(std::string_view bytes, Time until) const {
  while (!bytes.empty()) {
    const auto sent = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent < 0 && ((errno != EAGAIN && errno != EINTR) || !wait_for(fd_, POLLOUT, until))) return false;
    bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
  }
  return true;
}

bool HttpConnection::receive_raw(std::string& into) const {
  const std::size_t before = into.size();
  into.resize(before + kReceiveBytes);
  const auto size = ::recv(fd_, into.data() + before, kReceiveBytes, 0);
  const bool is_open = size > 0 || (size < 0 && (errno == EAGAIN || errno == EINTR));
  into.resize(before + static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  return is_open;
}

bool HttpConnection::send_records(Time until) {
  std::string records(BIO_ctrl_pending(SSL_get_wbio(tls_)), '\0');
  BIO_read(SSL_get_wbio(tls_), records.data(), static_cast<int>(records.size()));
  return send_raw(records, until);
}

void HttpConnection::take_records(std::string_view bytes) {
  BIO_write(SSL_get_rbio(tls_), bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace dkv::client
