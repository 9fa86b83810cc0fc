// One TCP connection of a watch, with or without TLS. It never raises SIGPIPE.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <openssl/types.h>
#include <string>
#include <string_view>

#include "topology/endpoint.hpp"

namespace dkv::client {

class HttpConnection {
 public:
  using Time = std::chrono::steady_clock::time_point;
  enum class Handshake : std::uint8_t {
    done,
    bad_certificate,  ///< see certificate_problem()
    not_tls,          ///< the server answered in plain HTTP
    failed,
  };

  /// Null if there is no connection by `until`.
  static std::unique_ptr<HttpConnection> open(const Endpoint& endpoint, Time until);
  /// Owns the descriptor.
  explicit HttpConnection(int fd) : fd_(fd) {}
  ~HttpConnection();
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  /// Verifies that a CA of `context` has issued the server's certificate for `host`.
  Handshake start_tls(SSL_CTX* context, const std::string& host, Time until);
  std::string certificate_problem() const;

  bool send(std::string_view bytes, Time until);
  /// Whether receive() has work before `until`.
  bool wait(Time until) const;
  /// Appends what has arrived, which may be nothing. False at the end of the stream.
  bool receive(std::string& into);

 private:
  bool send_raw(std::string_view bytes, Time until) const;
  bool receive_raw(std::string& into) const;
  bool send_records(Time until);
  void take_records(std::string_view bytes);

  const int fd_;
  SSL* tls_ = nullptr;  // works on memory, so that all socket calls are ours
};

}  // namespace dkv::client
