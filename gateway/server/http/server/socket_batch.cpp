#include "gateway/server/http/server/socket_batch.hpp"

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <future>
#include <string>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <system_error>
#include <unistd.h>
#include <utility>

#ifdef DKV_HAS_LIBURING
#include <liburing.h>
#endif

namespace dkv::http {

namespace {

Error no_ring(const std::string& cause, int error) {
  return {Errc::unavailable, cause + ": " + std::system_category().message(error)};
}

/// prctl() would be simpler, but a filter may forbid that too.
bool may_have_seccomp_filter() {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("Seccomp:")) return !line.ends_with('0');
  }
  return !status.is_open();
}

template <class Trial>
Result<void> try_in_child(const std::function<void()>& before_child, const Trial& trial) {
  if (before_child) before_child();
  const pid_t child = ::fork();
  if (child < 0) return no_ring("cannot test the seccomp filter", errno);
  if (child == 0) {
    ::prctl(PR_SET_DUMPABLE, 0);  // leaves no core file
    trial();
    ::_exit(0);
  }
  int status = 0;
  while (::waitpid(child, &status, 0) < 0) {
    if (errno != EINTR) return no_ring("cannot test the seccomp filter", errno);
  }
  if (status != 0) return Error{Errc::unavailable, "a seccomp filter forbids it"};
  return {};
}

}  // namespace

const Result<void>& SocketBatch::probe(const std::function<void()>& before_child) {
  static const Result<void> found =
      may_have_seccomp_filter() ? try_in_child(before_child, [] { (void)open_ring(); }) : Result<void>{};
  return found;
}

Result<std::unique_ptr<SocketBatch>> SocketBatch::open(std::size_t min_transfers, OnClose on_close) {
  if (!probe()) return probe().error();
  // When a ring closes, the kernel interrupts every thread that has used it, as a signal would.
  auto ring = std::async(std::launch::async, open_ring).get();
  if (!ring) return ring.error();
  return std::unique_ptr<SocketBatch>(new SocketBatch(std::move(*ring), min_transfers, std::move(on_close)));
}

/// The buffers are not initialized, so only the pages that requests reach take memory.
SocketBatch::SocketBatch(Ring ring, std::size_t min_transfers, OnClose on_close)
    : ring_(std::move(ring)),
      min_transfers_(min_transfers),
      on_close_(std::move(on_close)),
      buffers_(std::make_unique_for_overwrite<Buffers>()) {}

std::span<const SocketBatch::Transfer> SocketBatch::run() {
  if (size_ == 0) return {};
  const auto transfers = std::span(transfers_).first(std::exchange(size_, 0));
  Counts moved{};
  if (ring_ && transfers.size() >= min_transfers_) attempt(transfers, moved);
  for (std::size_t i = 0; i < transfers.size(); ++i)
    transfers[i].bytes = transfers[i].bytes.substr(0, moved[i]);
  return transfers;
}

#ifdef DKV_HAS_LIBURING

namespace {

/// Takes the next completion. Our operations never wait, so it is there already.
std::pair<std::size_t, int> take_completion(io_uring& ring) {
  io_uring_cqe* completion = nullptr;
  while (const int error = io_uring_wait_cqe(&ring, &completion)) DKV_ASSERT(error == -EINTR);
  const std::pair<std::size_t, int> taken{completion->user_data, completion->res};
  io_uring_cqe_seen(&ring, completion);
  return taken;
}

/// Submits the `count` prepared entries, and calls `on_done` with the index and the result of each. After an
/// error, the rest are still in the ring.
template <class OnDone>
Result<void> submit_entries(io_uring& ring, std::size_t count, const OnDone& on_done) {
  // A signal, or a moment without kernel memory, makes a call fail or take only some entries.
  constexpr int kSubmitAttempts = 4;
  int error = EAGAIN;
  for (int attempts = 0; attempts < kSubmitAttempts && (error == EAGAIN || error == EINTR); ++attempts) {
    const int taken = io_uring_submit(&ring);
    error = taken < 0 ? -taken : EAGAIN;
    for (int left = taken; left > 0; --left, --count) {
      const auto [index, result] = take_completion(ring);
      on_done(index, result);
    }
    if (count == 0) return {};
  }
  return no_ring("io_uring_enter", error);
}

}  // namespace

void SocketBatch::RingCloser::operator()(io_uring* ring) const {
  io_uring_queue_exit(ring);
  delete ring;
}

/// Makes every system call that a batch needs.
Result<SocketBatch::Ring> SocketBatch::open_ring() {
  auto fresh = std::make_unique<io_uring>();
  // Linux before 5.19 refuses these flags, which also keeps us from the early versions of io_uring.
  const int error =
      io_uring_queue_init(kCapacity, fresh.get(), IORING_SETUP_SUBMIT_ALL | IORING_SETUP_COOP_TASKRUN);
  if (error == -EINVAL) return Error{Errc::unavailable, "it needs Linux 5.19 or newer"};
  if (error != 0) return no_ring("io_uring_setup", -error);
  Ring ring(fresh.release());
  io_uring_prep_nop(io_uring_get_sqe(ring.get()));
  if (const auto done = submit_entries(*ring, 1, [](std::size_t, int) {}); !done) return done.error();
  return ring;
}

void SocketBatch::attempt(std::span<Transfer> transfers, Counts& moved) {
  for (std::size_t i = 0; i < transfers.size(); ++i) {
    auto& [fd, bytes] = transfers[i];
    io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
    if (bytes.empty()) {
      auto& buffer = (*buffers_)[i];
      bytes = {buffer.data(), buffer.size()};
      io_uring_prep_recv(entry, fd, buffer.data(), buffer.size(), MSG_DONTWAIT);
    } else {
      io_uring_prep_send(entry, fd, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    entry->user_data = i;
  }
  const auto done = submit_entries(*ring_, transfers.size(), [&moved](std::size_t index, int result) {
    moved[index] = static_cast<std::size_t>(std::max(result, 0));
  });
  if (done) return;
  ring_.reset();  // the entries that are left would run with the next batch
  if (on_close_) on_close_(done.error());
}

#else

void SocketBatch::RingCloser::operator()(io_uring*) const {}

Result<SocketBatch::Ring> SocketBatch::open_ring() {
  return Error{Errc::unavailable, "this program was built without liburing"};
}

void SocketBatch::attempt(std::span<Transfer>, Counts&) {}

#endif

}  // namespace dkv::http
