#include "actors/runtime/posix_disk.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <dirent.h>
#include <fcntl.h>
#include <memory>
#include <optional>
#include <sys/stat.h>
#include <sys/uio.h>
#include <system_error>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/failed_reads.hpp"
#include "actors/runtime/inodes.hpp"
#include "actors/runtime/new_name.hpp"

namespace dkv {

namespace {

// The unit in which the page cache writes, too. So write_tail() rewrites no more old bytes than write().
constexpr std::size_t kBlockBytes = 4096;
// Larger writes gain little from O_DIRECT, and replicas that catch up find them in the page cache.
constexpr std::size_t kMaxDirectBytes = std::size_t{64} << 10;
constexpr std::array<char, kBlockBytes> kZeros{};

/// The last `count` bytes of the parts, which have at least so many.
std::string last_bytes(const std::vector<std::string_view>& parts, std::size_t count) {
  std::string bytes(count, '\0');
  for (auto part = parts.rbegin(); count > 0; ++part) {
    const std::size_t taken = std::min(count, part->size());
    count -= taken;
    part->copy(bytes.data() + count, taken, part->size() - taken);
  }
  return bytes;
}

/// Never disk_full, whatever the reason: that would mean that one may try again.
Error not_synced(int code, const std::string& path) {
  return {Errc::io_error, system_error(code, "cannot sync", path).message};
}

class PosixFile final : public File {
 public:
  PosixFile(Descriptor descriptor, std::string path, std::uint64_t size, PosixDisk::Access access)
      : descriptor_(std::move(descriptor)), path_(std::move(path)), size_(size), access_(access) {}

  std::uint64_t size() const override { return size_; }
  Result<void> write(std::uint64_t offset, const std::vector<std::string_view>& parts) override;
  Result<void> write_tail(std::uint64_t offset, const std::vector<std::string_view>& parts) override;
  void reserve(std::uint64_t bytes) override {
    ::fallocate(descriptor_.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(bytes));
  }
  void shrink(std::uint64_t bytes) override {
    if (bytes < size_ && ::ftruncate(descriptor_.get(), static_cast<off_t>(bytes)) == 0) size_ = bytes;
  }
  Result<void> sync() override;
  Result<std::string> read(std::uint64_t offset, std::size_t count) const override;

 private:
  Result<void> write_direct(std::uint64_t offset, const std::vector<std::string_view>& blocks);
  ssize_t read_direct(char* into, std::size_t count, std::uint64_t offset) const;
  bool set_direct(bool is_direct) const;

  Descriptor descriptor_;
  std::string path_;
  std::uint64_t size_;
  PosixDisk::Access access_;
  std::vector<iovec> vectors_;  // kept for its memory
  bool supports_direct_ = true;  // until the file system refuses it
  mutable bool is_direct_ = false;
  std::optional<std::uint64_t> tail_end_;  // of the last write, if that was a write_tail()
  std::string tail_;                       // the bytes before it in its block
};

/// Switches the one descriptor, because a second one for each segment would count against the process's
/// limit.
bool PosixFile::set_direct(bool is_direct) const {
  if (is_direct != is_direct_ && ::fcntl(descriptor_.get(), F_SETFL, is_direct ? O_DIRECT : 0) != 0)
    return false;
  is_direct_ = is_direct;
  return true;
}

/// Writes whole blocks, so that the kernel need not read any.
Result<void> PosixFile::write_tail(std::uint64_t offset, const std::vector<std::string_view>& parts) {
  DKV_ASSERT(offset <= size_);
  const std::uint64_t start = offset - offset % kBlockBytes;
  if (tail_end_ != offset) {
    auto before = read(start, offset - start);
    if (!before) return before.error();
    if (before->size() != offset - start) return system_error(EIO, "cannot read", path_);
    tail_ = std::move(*before);
  }
  tail_end_.reset();
  std::vector<std::string_view> blocks;
  blocks.reserve(parts.size() + 2);
  blocks.emplace_back(tail_);
  blocks.insert(blocks.end(), parts.begin(), parts.end());
  std::uint64_t end = offset;
  for (const std::string_view part : parts) end += part.size();
  std::string tail = last_bytes(blocks, end % kBlockBytes);
  const std::size_t padding = (kBlockBytes - tail.size()) % kBlockBytes;
  const bool fits = end + padding <= size_;
  if (fits) blocks.emplace_back(kZeros.data(), padding);
  const bool is_direct = fits && end - offset <= kMaxDirectBytes && supports_direct_;
  if (auto written = is_direct ? write_direct(start, blocks) : write(start, blocks); !written) return written;
  tail_ = std::move(tail);
  tail_end_ = end;
  return {};
}

/// Falls back to the page cache for good if the file system refuses O_DIRECT, or this alignment.
Result<void> PosixFile::write_direct(std::uint64_t offset, const std::vector<std::string_view>& blocks) {
  alignas(kBlockBytes) std::array<char, kMaxDirectBytes + 2 * kBlockBytes> buffer;
  std::size_t size = 0;
  for (const std::string_view part : blocks) size += part.copy(buffer.data() + size, part.size());
  supports_direct_ = set_direct(true);
  if (supports_direct_) {
    const ssize_t done = ::pwrite(descriptor_.get(), buffer.data(), size, static_cast<off_t>(offset));
    if (done == static_cast<ssize_t>(size)) return {};
    if (done < 0 && errno != EINVAL && errno != EINTR) return system_error(errno, "cannot write to", path_);
    supports_direct_ = done >= 0 || errno != EINVAL;
  }
  return write(offset, blocks);
}

Result<void> PosixFile::write(std::uint64_t offset, const std::vector<std::string_view>& parts) {
  DKV_ASSERT(offset <= size_);
  tail_end_.reset();
  if (!set_direct(false)) return system_error(errno, "cannot write to", path_);
  vectors_.clear();
  for (const std::string_view part : parts) {
    // writev does not change what it is given; iovec has no const.
    if (!part.empty()) vectors_.push_back({const_cast<char*>(part.data()), part.size()});
  }
  std::size_t first = 0;
  while (first < vectors_.size()) {
    const std::size_t count = std::min<std::size_t>(vectors_.size() - first, IOV_MAX);
    const ssize_t done = ::pwritev(descriptor_.get(), vectors_.data() + first, static_cast<int>(count),
                                   static_cast<off_t>(offset));
    if (done < 0 && errno == EINTR) continue;
    if (done < 0) return system_error(errno, "cannot write to", path_);
    offset += static_cast<std::uint64_t>(done);
    size_ = std::max(size_, offset);
    auto written = static_cast<std::size_t>(done);
    while (first < vectors_.size() && written >= vectors_[first].iov_len)
      written -= vectors_[first++].iov_len;
    if (written > 0) {
      vectors_[first].iov_base = static_cast<char*>(vectors_[first].iov_base) + written;
      vectors_[first].iov_len -= written;
    }
  }
  return {};
}

Result<void> PosixFile::sync() {
  // Not repeated after EINTR or anything else: after a failure nothing may be assumed.
  if (::fdatasync(descriptor_.get()) != 0) return not_synced(errno, path_);
  // Not fstat(): asking for the timestamps makes newer kernels update them with every write.
  struct statx about {};
  if (::statx(descriptor_.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &about) == 0 &&
      (about.stx_mask & STATX_NLINK) != 0 && about.stx_nlink == 0)
    return Error{Errc::io_error, "cannot sync " + path_ + ": the file was deleted"};
  return {};
}

/// As pread(2), up to the end of one block. For one bad sector, the page cache fails up to 2 MiB around it.
ssize_t PosixFile::read_direct(char* into, std::size_t count, std::uint64_t offset) const {
  alignas(kBlockBytes) std::array<char, kBlockBytes> block;
  const std::size_t skipped = offset % kBlockBytes;
  const ssize_t done =
      set_direct(true) ? pread_with_retries(descriptor_.get(), block.data(), kBlockBytes, offset - skipped)
                       : -1;
  if (!set_direct(false) || done <= static_cast<ssize_t>(skipped)) return -1;
  const std::string_view bytes(block.data(), static_cast<std::size_t>(done));
  return static_cast<ssize_t>(bytes.copy(into, count, skipped));
}

Result<std::string> PosixFile::read(std::uint64_t offset, std::size_t count) const {
  if (offset >= size_) return std::string();
  if (!set_direct(false)) return system_error(errno, "cannot read", path_);
  std::string bytes(static_cast<std::size_t>(std::min<std::uint64_t>(count, size_ - offset)), '\0');
  std::size_t filled = 0;
  while (filled < bytes.size()) {
    const std::size_t left = bytes.size() - filled;
    ssize_t done = pread_with_retries(descriptor_.get(), bytes.data() + filled, left, offset + filled);
    const int code = errno;
    if (done < 0) done = read_direct(bytes.data() + filled, left, offset + filled);
    if (done < 0) {
      Error error = system_error(code, "cannot read", path_);
      if (access_ == PosixDisk::Access::read_only ||
          report_failed_read(descriptor_.get(), offset + filled, left))
        error.code = Errc::corrupt;
      return error;
    }
    if (done == 0) break;
    filled += static_cast<std::size_t>(done);
  }
  bytes.resize(filled);
  return bytes;
}

}  // namespace

Error system_error(int code, const std::string& what, const std::string& path) {
  const bool full = code == ENOSPC || code == EDQUOT;
  return {full ? Errc::disk_full : Errc::io_error, what + " " + path + ": " + file_failure_text(code, path)};
}

Result<void> sync_folder(const std::string& folder) {
  const Descriptor descriptor(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (descriptor.get() < 0) return system_error(errno, "cannot open folder", folder);
  if (::fsync(descriptor.get()) != 0) return not_synced(errno, folder);
  return {};
}

Result<std::vector<std::string>> PosixDisk::list() const {
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(::opendir(folder_.c_str()), ::closedir);
  if (folder == nullptr) return system_error(errno, "cannot list folder", folder_);
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = ::readdir(folder.get())) {
    struct stat about {};
    // A file that is left out for a moment's failure would be a hole in what the folder holds.
    if (::fstatat(::dirfd(folder.get()), entry->d_name, &about, 0) == 0) {
      if (S_ISREG(about.st_mode)) names.emplace_back(entry->d_name);
    } else if (errno != ENOENT || !is_new_name(entry->d_name)) {
      // Only temporary files may vanish: the node replaces its small files from another thread.
      return system_error(errno, "cannot examine", folder_ + "/" + entry->d_name);
    }
    errno = 0;
  }
  if (errno != 0) return system_error(errno, "cannot list folder", folder_);
  // A process that was killed between creating a file and syncing its folder left a name that a power loss
  // may still take. Whoever sees a name builds on it.
  if (access_ == Access::read_write) {
    if (auto synced = sync_folder(folder_); !synced) return synced.error();
  }
  std::sort(names.begin(), names.end());
  return names;
}

Result<void> PosixDisk::check_writable(const std::string& path) const {
  return access_ == Access::read_write ? Result<void>{} : system_error(EROFS, "cannot modify", path);
}

Result<std::unique_ptr<File>> PosixDisk::open(const std::string& name, bool create) {
  DKV_ASSERT(!name.empty() && name.find('/') == std::string::npos);
  const std::string path = folder_ + "/" + name;
  if (auto writable = check_writable(path); create && !writable) return writable.error();
  const int flags = (access_ == Access::read_write ? O_RDWR : O_RDONLY) | O_CLOEXEC | (create ? O_CREAT : 0);
  Descriptor descriptor(::open(path.c_str(), flags, 0640));
  if (descriptor.get() < 0) return system_error(errno, create ? "cannot create" : "cannot open", path);
  struct stat about {};
  if (::fstat(descriptor.get(), &about) != 0) return system_error(errno, "cannot examine", path);
  std::unique_ptr<File> file = std::make_unique<PosixFile>(
      std::move(descriptor), path, static_cast<std::uint64_t>(about.st_size), access_);
  if (create) {
    if (auto synced = sync_folder(folder_); !synced) return synced.error();
  }
  return file;
}

Result<void> PosixDisk::rename(const std::string& from, const std::string& to) {
  const std::string path = folder_ + "/" + from;
  if (auto writable = check_writable(path); !writable) return writable;
  const std::string target = folder_ + "/" + to;
  // EINVAL: a file system that cannot be told not to replace.
  const bool renamed = ::renameat2(AT_FDCWD, path.c_str(), AT_FDCWD, target.c_str(), RENAME_NOREPLACE) == 0 ||
                       (errno == EINVAL && ::rename(path.c_str(), target.c_str()) == 0);
  if (!renamed) return system_error(errno, "cannot rename", path);
  return sync_folder(folder_);
}

Result<void> PosixDisk::remove(const std::string& name) {
  const std::string path = folder_ + "/" + name;
  if (auto writable = check_writable(path); !writable) return writable;
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return system_error(errno, "cannot remove", path);
  return sync_folder(folder_);
}

}  // namespace dkv
