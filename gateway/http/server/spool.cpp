#include "gateway/http/server/spool.hpp"

#include <algorithm>
#include <fcntl.h>
#include <sys/statvfs.h>

namespace dkv::http {

namespace {
/// The stores need the disk more than transfers do.
constexpr std::uint64_t kFreeSpaceDivisor = 4;
}  // namespace

std::unique_ptr<Spool> Spool::create(SpoolFolder& folder, std::size_t max_bytes) {
  auto spool = std::make_unique<Spool>(folder, max_bytes);
  struct statvfs disk {};
  if (folder.files > folder.max_files || ::statvfs(folder.path.c_str(), &disk) != 0 ||
      folder.reserved_bytes > std::uint64_t{disk.f_bavail} * disk.f_frsize / kFreeSpaceDivisor)
    return nullptr;
  spool->file_ = Descriptor(::open(folder.path.c_str(), O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600));
  return spool->file_.get() >= 0 ? std::move(spool) : nullptr;
}

Spool::Spool(SpoolFolder& folder, std::size_t max_bytes) : folder_(folder), max_bytes_(max_bytes) {
  ++folder_.files;
  folder_.reserved_bytes += max_bytes_;
}

Spool::~Spool() {
  --folder_.files;
  folder_.reserved_bytes -= max_bytes_;
}

bool Spool::append(std::string_view bytes) {
  std::size_t end = end_;
  while (!bytes.empty()) {
    const ssize_t written = ::pwrite(file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(end));
    if (written <= 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(written));
    end += static_cast<std::size_t>(written);
  }
  end_ = end;
  return true;
}

bool Spool::take(std::size_t max_bytes, std::string& text) {
  std::size_t filled = text.size();
  text.resize(filled + std::min(max_bytes, size()));
  while (filled < text.size()) {
    const ssize_t count =
        ::pread(file_.get(), &text[filled], text.size() - filled, static_cast<off_t>(begin_));
    if (count <= 0) return false;
    filled += static_cast<std::size_t>(count);
    begin_ += static_cast<std::size_t>(count);
  }
  return true;
}

}  // namespace dkv::http
