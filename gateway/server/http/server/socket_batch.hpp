// Reads from several sockets, or sends to several, in one system call (io_uring). For a small request, to
// enter and leave the kernel costs more than the node's own work.
//
// A batch only attempts its transfers. None of them waits, and none is outstanding when run() returns. What
// has not moved, for whatever reason, is left to Transport, which also finds the errors.
// One thread at a time may use it. Its end may interrupt a system call of those threads (EINTR).
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string_view>

#include "messages/result.hpp"

struct io_uring;

namespace dkv::http {

class SocketBatch {
 public:
  static constexpr std::size_t kCapacity = 16;
  static constexpr std::size_t kReadBytes = std::size_t{16} << 10;

  struct Transfer {
    int fd = -1;
    std::string_view bytes;  // that were received or sent
  };

  /// Gets the reason why a batch has closed its ring for good. It is called once, from run().
  using OnClose = std::function<void(const Error&)>;

  /// Whether this process may ask for io_uring. A seccomp filter may kill it for that, so under a filter the
  /// first call has a child process try. That is cheapest while the process is small. The filter may also
  /// kill for creating that child, so `before_child` is called first.
  static const Result<void>& probe(const std::function<void()>& before_child = {});
  /// run() attempts nothing unless it has `min_transfers`. An error's message says why there is no io_uring.
  /// Throws std::system_error if it cannot start a thread.
  static Result<std::unique_ptr<SocketBatch>> open(std::size_t min_transfers, OnClose on_close = {});

  bool is_full() const { return size_ == kCapacity; }
  /// These two require !is_full(). `bytes` must not be empty, and must stay valid until run() returns.
  void receive(int fd) { transfers_[size_++] = {fd, {}}; }
  void send(int fd, std::string_view bytes) { transfers_[size_++] = {fd, bytes}; }
  /// Empties the batch, and returns its transfers in their order. They are valid until the next call.
  std::span<const Transfer> run();

 private:
  struct RingCloser {
    void operator()(io_uring* ring) const;
  };
  using Ring = std::unique_ptr<io_uring, RingCloser>;
  using Buffers = std::array<std::array<char, kReadBytes>, kCapacity>;
  using Counts = std::array<std::size_t, kCapacity>;

  SocketBatch(Ring ring, std::size_t min_transfers, OnClose on_close);
  static Result<Ring> open_ring();
  void attempt(std::span<Transfer> transfers, Counts& moved);

  Ring ring_;  // null once the kernel has refused a batch
  const std::size_t min_transfers_;
  const OnClose on_close_;
  const std::unique_ptr<Buffers> buffers_;
  std::array<Transfer, kCapacity> transfers_;
  std::size_t size_ = 0;
};

}  // namespace dkv::http
