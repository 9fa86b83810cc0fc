#include "actors/runtime/failed_reads.hpp"

#include <cerrno>
#include <filesystem>
#include <map>
#include <mutex>
#include <thread>
#include <unistd.h>
#include <utility>

namespace dkv {

namespace {

// Few and quick, because the caller waits. DiskFaults has the patience.
constexpr int kPreadAttempts = 3;
constexpr Duration kPreadPause = 1ms;

struct WatchedFolders {
  std::mutex mutex;
  std::map<std::string, std::weak_ptr<DiskFaults>> owners;
};

WatchedFolders& watched_folders() {
  static WatchedFolders folders;
  return folders;
}

}  // namespace

ssize_t pread_with_retries(int descriptor, char* into, std::size_t bytes, std::uint64_t offset) {
  for (int failures = 0;;) {
    const ssize_t done = ::pread(descriptor, into, bytes, static_cast<off_t>(offset));
    if (done >= 0 || errno == EINVAL || (errno != EINTR && ++failures == kPreadAttempts)) return done;
    std::this_thread::sleep_for(kPreadPause);
  }
}

void watch_failed_reads(const std::string& folder, const std::shared_ptr<DiskFaults>& faults) {
  std::error_code code;
  const std::filesystem::path resolved = std::filesystem::weakly_canonical(folder, code);
  WatchedFolders& folders = watched_folders();
  const std::lock_guard lock(folders.mutex);
  std::erase_if(folders.owners, [](const auto& entry) { return entry.second.expired(); });
  folders.owners[code ? folder : resolved.string()] = faults;
}

bool report_failed_read(FailedRead read) {
  WatchedFolders& folders = watched_folders();
  const std::lock_guard lock(folders.mutex);
  const auto owner = folders.owners.find(read.path.substr(0, read.path.rfind('/')));
  const auto faults = owner == folders.owners.end() ? nullptr : owner->second.lock();
  return faults != nullptr && faults->note_read(std::move(read));
}

bool report_failed_read(int descriptor, std::uint64_t offset, std::size_t bytes) {
  std::error_code code;
  const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(descriptor), code);
  return !code && report_failed_read({path.string(), offset, bytes});
}

}  // namespace dkv
