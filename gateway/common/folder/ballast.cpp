#include "gateway/common/folder/ballast.hpp"

#include <cstdint>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <tuple>
#include <unistd.h>

#include "actors/store/disk_level.hpp"

namespace dkv {

void adjust_ballast(int descriptor) {
  struct statvfs disk {};
  struct stat file {};
  if (::fstatvfs(descriptor, &disk) != 0 || disk.f_blocks == 0 || ::fstat(descriptor, &file) != 0) return;
  const std::uint64_t free_bytes = std::uint64_t{disk.f_bavail} * disk.f_frsize;
  const DiskLevel level = DiskLevel::of(free_bytes, std::uint64_t{disk.f_blocks} * disk.f_frsize);
  const std::uint64_t bytes = level.reserve / DiskLevel::kUntouchedShare;
  const bool is_held = static_cast<std::uint64_t>(file.st_blocks) * S_BLKSIZE > bytes / 2;
  if (is_held && free_bytes < bytes / 2) {
    std::ignore = ::ftruncate(descriptor, file.st_size);
  } else if (!is_held && level.room > 2 * bytes) {
    std::ignore = ::fallocate(descriptor, FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes));
  }
}

}  // namespace dkv
