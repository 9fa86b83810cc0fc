#include "gateway/cli/queue/job_process.hpp"

#include <array>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>

#include "gateway/cli/lock/descendants.hpp"
#include "gateway/cli/lock/guard_socket.hpp"

namespace dkv::cli {

namespace {

/// The worker opens far fewer descriptors, so no other gets this number.
constexpr int kLeastStopFileNumber = 100;

}  // namespace

Result<void> JobProcess::start(const JobCommand& command, std::string_view input) {
  earlier_ = reap_children() ? descendants() : std::vector<pid_t>();
  // Unlike a pipe, a file cannot block the worker, or give the command only a part of the job.
  const Descriptor file(::memfd_create("job", MFD_CLOEXEC));
  std::array<int, 2> ends{-1, -1};
  const bool is_ready = file.get() >= 0 && ::prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 &&
                        ::pwrite(file.get(), input.data(), input.size(), 0) == std::ssize(input) &&
                        ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) == 0;
  Descriptor workers_end(ends[0]);
  Descriptor guards_end(ends[1]);
  const pid_t guard = is_ready ? ::fork() : -1;
  if (guard < 0)
    return Error{Errc::io_error, std::string("cannot start the command: ") + std::strerror(errno)};
  if (guard > 0) {
    socket_ = std::move(workers_end);
    return {};
  }
  workers_end.close();
  ::dup2(file.get(), STDIN_FILENO);
  become_job_guard(command, std::move(guards_end));
}

bool JobProcess::is_running() {
  reap_children();
  if (pollfd report{socket_.get(), POLLIN, 0}; ::poll(&report, 1, 0) > 0) {
    if (!receive_from(socket_, outcome_)) {
      outcome_ = {};
      kill_descendants(earlier_);
    }
    socket_.close();
  }
  return socket_.get() >= 0;
}

void JobProcess::forward(int signal) const {
  if (socket_.get() >= 0) send_over(socket_, signal);
}

StopFile::StopFile() : number_(kLeastStopFileNumber) {
  while (::fcntl(number_, F_GETFD) >= 0) ++number_;
}

std::string StopFile::path() const {
  return "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(number_);
}

void StopFile::create() const {
  const Descriptor file(::memfd_create("stop", MFD_CLOEXEC));
  ::dup3(file.get(), number_, O_CLOEXEC);
}

}  // namespace dkv::cli
