// A client's socket, with or without TLS. Every read and write of the HTTP port goes through it.
// No call blocks or raises SIGPIPE. One thread at a time may use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/server/http/server/tls_context.hpp"

struct bio_st;

namespace dkv::http {

class Transport {
 public:
  enum class Status : std::uint8_t { done, needs_input, needs_output, closed };
  struct Transfer {
    Status status = Status::closed;
    std::size_t bytes = 0;
    bool is_drained = false;  // of a read: no more input is available until the socket reports some
  };

  /// Owns the socket.
  explicit Transport(int fd) : fd_(fd) {}
  ~Transport();
  Transport(const Transport&) = delete;
  Transport& operator=(const Transport&) = delete;

  int fd() const { return fd_; }
  bool is_tls() const { return is_tls_; }
  /// The client's IP address, for the audit log.
  std::string peer_address() const;

  /// Looks at the client's first byte without consuming it. When done, is_tls() is known.
  Status detect_tls();
  /// Continues the handshake, which takes about a millisecond of CPU time. If TLS itself has failed, sets
  /// `problem`. REQUIRES: is_tls().
  Status shake_hands(TlsContext& context, std::string& problem);

  Transfer receive(char* data, std::size_t size);
  /// Whether input has been read from the socket, which will not report it again.
  bool has_buffered_input() const;
  /// Whether the client has ended its sending, even if input is still unread.
  bool has_peer_ended() const;
  /// After needs_output, the next call must start with the same bytes. `more`: another call follows at once.
  Transfer send(std::string_view bytes, bool more = false);
  /// Tells the client that nothing follows. From then on, receive() does not decrypt.
  void end_sending();

 private:
  bool start_session(TlsContext& context);
  void end_session();
  Status status_after(int result);
  Transfer read_socket(char* data, std::size_t size) const;
  Transfer write_socket(std::string_view bytes) const;

  // OpenSSL's callbacks.
  static int on_read(bio_st* bio, char* data, std::size_t size, std::size_t* bytes);
  static int on_write(bio_st* bio, const char* data, std::size_t size, std::size_t* bytes);
  static void on_message(int is_sent, int, int type, const void*, std::size_t, ssl_st*, void* transport);

  const int fd_;
  TlsSession session_;
  int handshake_messages_ = 0;  // received
  bool is_tls_ = false;
  bool keeps_buffers_ = false;
  bool has_failed_ = false;
  bool is_socket_drained_ = false;  // during the current receive()
  bool sends_more_ = false;         // during the current send()
};

}  // namespace dkv::http
