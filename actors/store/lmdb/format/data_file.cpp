#include "actors/store/lmdb/format/data_file.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <memory>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/runtime/failed_reads.hpp"
#include "actors/runtime/posix_disk.hpp"

namespace dkv::lmdb {

namespace {
// O_DIRECT needs offsets, sizes and addresses that are multiples of the disk's block size.
constexpr std::size_t kDirectBlockBytes = 4096;

/// Some file systems accept O_DIRECT, and then refuse such reads. That is no damage.
bool stop_direct_reads(int descriptor) {
  const int flags = ::fcntl(descriptor, F_GETFL);
  return flags >= 0 && (flags & O_DIRECT) != 0 && ::fcntl(descriptor, F_SETFL, flags & ~O_DIRECT) == 0;
}
}  // namespace

DataFile::DataFile(int descriptor) : descriptor_(descriptor) {
  struct stat about {};
  if (::fstat(descriptor, &about) == 0) size_ = static_cast<std::uint64_t>(about.st_size);
}

Result<std::string> DataFile::read(std::uint64_t offset, std::size_t count) const {
  const std::size_t skipped = offset % kDirectBlockBytes;
  const std::size_t whole = (skipped + count + kDirectBlockBytes - 1) / kDirectBlockBytes * kDirectBlockBytes;
  std::string bytes(whole + kDirectBlockBytes, '\0');
  void* start = bytes.data();
  std::size_t room = bytes.size();
  char* const aligned = static_cast<char*>(std::align(kDirectBlockBytes, whole, start, room));
  std::size_t done = 0;
  while (done < skipped + count && offset - skipped + done < size_) {
    const ssize_t size =
        pread_with_retries(descriptor_, aligned + done, whole - done, offset - skipped + done);
    if (size < 0 && !(errno == EINVAL && stop_direct_reads(descriptor_))) {
      Error error = system_error(errno, "cannot read", "data.mdb");
      report_failed_read(descriptor_, offset, count);
      return error;
    }
    if (size == 0) break;
    if (size > 0) done += static_cast<std::size_t>(size);
  }
  bytes.erase(0, static_cast<std::size_t>(aligned - bytes.data()) + skipped);
  bytes.resize(std::min(count, done - std::min(done, skipped)));
  return bytes;
}

Result<void> DataFile::write(std::uint64_t, const std::vector<std::string_view>&) { return sync(); }

Result<void> DataFile::sync() { return system_error(EBADF, "cannot write", "data.mdb"); }

}  // namespace dkv::lmdb
