#include "gateway/server/node/repair/unreadable_page.hpp"

#include <cerrno>
#include <charconv>
#include <cstdint>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <string_view>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "actors/runtime/failed_reads.hpp"

namespace dkv {

namespace {

int exit_code = 1;
std::uintptr_t system_page_bytes = 0;

// All below runs in a signal handler: system calls and the stack, unless it says otherwise.

/// Reads /proc/self/maps, whose lines are "7f00-7f80 r--s 00000000 fe:01 42    /the/file".
class Maps {
 public:
  Maps() : file_(::open("/proc/self/maps", O_RDONLY | O_CLOEXEC)) {}
  ~Maps() { ::close(file_); }
  Maps(const Maps&) = delete;
  Maps& operator=(const Maps&) = delete;

  /// Zero at the end.
  char next() {
    if (at_ == end_) {
      const ssize_t size = ::read(file_, buffer_, sizeof buffer_);
      if (size <= 0) return 0;
      at_ = buffer_;
      end_ = buffer_ + size;
    }
    return *at_++;
  }
  /// Up to the first character that is no digit, which is read too.
  std::uintptr_t next_number() {
    std::uintptr_t number = 0;
    for (char digit = next();; digit = next()) {
      if (digit >= '0' && digit <= '9') {
        number = number * 16 + static_cast<std::uintptr_t>(digit - '0');
      } else if (digit >= 'a' && digit <= 'f') {
        number = number * 16 + static_cast<std::uintptr_t>(digit - 'a' + 10);
      } else {
        return number;
      }
    }
  }

 private:
  int file_;
  char buffer_[1024];
  const char* at_ = buffer_;
  const char* end_ = buffer_;
};

struct Place {
  char path[PATH_MAX] = "";  // empty: in no file
  std::uintptr_t offset = 0;
};

void find(std::uintptr_t address, Place& place) {
  Maps maps;
  for (;;) {
    const std::uintptr_t begin = maps.next_number();
    const std::uintptr_t end = maps.next_number();
    if (end == 0) return;
    char at = maps.next();
    while (at != ' ' && at != 0) at = maps.next();
    const std::uintptr_t offset = maps.next_number();
    while (at != '/' && at != '\n' && at != 0) at = maps.next();
    const bool is_here = address >= begin && address < end;
    std::size_t size = 0;
    for (; at != '\n' && at != 0; at = maps.next()) {
      if (is_here && size + 1 < sizeof place.path) place.path[size++] = at;
    }
    place.path[size] = '\0';
    place.offset = address - begin + offset;
    if (is_here) return;
  }
}

void say(std::string_view text) { (void)!::write(STDERR_FILENO, text.data(), text.size()); }

/// For a reader of standard error that has stalled.
void exit_in_a_second() {
  ::signal(SIGALRM, [](int) { ::_exit(exit_code); });
  ::alarm(1);
}

bool replace_by_zeros(char* address) {
  char* const page = address - reinterpret_cast<std::uintptr_t>(address) % system_page_bytes;
  return ::mmap(page, system_page_bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == page;
}

bool is_truncated(const Place& place) {
  struct stat about {};
  return ::stat(place.path, &about) == 0 && static_cast<std::uintptr_t>(about.st_size) <= place.offset;
}

/// False once this thread's faults have followed each other for too long.
bool pause_before_retry() {
  constexpr time_t kPatienceSeconds = 10;
  constexpr time_t kNewIncidentSeconds = 60;  // longer than a failing read takes
  constexpr timespec kPause{0, 100'000'000};
  thread_local time_t first = 0;
  thread_local time_t last = -kNewIncidentSeconds;
  timespec now{};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  if (now.tv_sec - last >= kNewIncidentSeconds) first = now.tv_sec;
  last = now.tv_sec;
  ::nanosleep(&kPause, nullptr);
  return last - first < kPatienceSeconds;
}

/// Returns whether the access can be repeated.
bool recover_page(const Place& place, char* address) {
  if (!std::string_view(place.path).ends_with("/data.mdb"))
    return !is_truncated(place) && pause_before_retry();
  // Before another thread can see the zeros. This call may lock and allocate: the signal comes from this
  // thread's own access to the map, which neither malloc nor the holder of those locks makes.
  if (!is_truncated(place)) report_failed_read({place.path, place.offset, 1});
  return replace_by_zeros(address);
}

void handle(int, siginfo_t* info, void*) {
  const int saved_errno = errno;
  Place place;
  if (info->si_code > 0) find(reinterpret_cast<std::uintptr_t>(info->si_addr), place);
  if (place.path[0] == '\0') {
    ::signal(SIGBUS, SIG_DFL);
    ::raise(SIGBUS);
    return;
  }
  if (recover_page(place, static_cast<char*>(info->si_addr))) {
    errno = saved_errno;
    return;
  }
  char offset[20];
  const auto written = std::to_chars(offset, offset + sizeof offset, place.offset);
  exit_in_a_second();
  say("distrikvd failed: cannot read ");
  say(place.path);
  say(" at offset ");
  say({offset, static_cast<std::size_t>(written.ptr - offset)});
  say(": the disk is failing, or the file was truncated. Run 'distrikv check' on the data folder for details "
      "and recovery steps\n");
  ::_exit(exit_code);
}

}  // namespace

void handle_unreadable_pages(int code) {
  exit_code = code;
  system_page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  struct sigaction action {};
  action.sa_sigaction = handle;
  action.sa_flags = SA_SIGINFO;
  sigaction(SIGBUS, &action, nullptr);
}

}  // namespace dkv
