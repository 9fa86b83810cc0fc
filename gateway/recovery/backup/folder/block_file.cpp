#include "gateway/recovery/backup/folder/block_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <memory>
#include <sys/stat.h>
#include <zstd.h>

#include "actors/runtime/fast_xxhash.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv::backup {

namespace {

constexpr std::size_t kBlockHeaderBytes = 32;
constexpr std::size_t kBlockFieldBytes = 24;  // the header without its own checksum
constexpr std::size_t kBlockTrailerBytes = 16;
/// Far above the largest chunk. It bounds what a reader allocates.
constexpr std::size_t kMaxBlockBytes = std::size_t{128} << 20;
/// The fastest regular level: a backup often shares its processors with a node.
constexpr int kBlockZstdLevel = 1;
constexpr std::uint64_t kWriteBackBytes = std::uint64_t{8} << 20;
/// So much of a file is read when it is opened, which saves two system calls for each block in it.
constexpr std::uint64_t kFileStartBytes = std::uint64_t{32} << 10;

std::uint64_t trailer_checksum(const std::string& name, std::uint64_t last_block, std::uint64_t end) {
  std::string covered = name;
  append_little_endian(covered, last_block);
  return XXH3_64bits_withSeed(covered.data(), covered.size(), end);
}

}  // namespace

Result<void> make_durable_folder(const std::filesystem::path& folder) {
  if (::mkdir(folder.c_str(), 0700) == 0) return sync_folder(folder / "..");
  return errno == EEXIST ? Result<void>{} : system_error(errno, "cannot create folder", folder);
}

StagedFile::~StagedFile() {
  if (file_.get() >= 0) ::unlink(path_.c_str());
}

Result<void> StagedFile::append(std::string_view bytes) {
  if (file_.get() < 0)
    file_ = Descriptor(::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (file_.get() < 0) return system_error(errno, "cannot create", path_);
  while (!bytes.empty()) {
    const ssize_t written = ::write(file_.get(), bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return system_error(errno, "cannot write to", path_);
    bytes.remove_prefix(static_cast<std::size_t>(written));
    size_ += static_cast<std::uint64_t>(written);
  }
  return size_ - written_back_ < kWriteBackBytes ? Result<void>{} : write_back();
}

// Keeps the final sync short. Primaries release their logs if the backup is silent for too long.
Result<void> StagedFile::write_back() {
  written_back_ = size_;
  if (::sync_file_range(file_.get(), 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0)
    return {};
  // The kernel reports a failed write only once, so the final sync would miss it.
  const bool has_lost_data = errno == EIO || errno == ENOSPC || errno == EDQUOT;
  return has_lost_data ? system_error(errno, "cannot write to", path_) : Result<void>{};
}

Result<void> StagedFile::publish(const std::filesystem::path& target) {
  if (::fdatasync(file_.get()) != 0) return system_error(errno, "cannot sync", path_);
  // The file is rarely read, and its pages would displace those of a node on this machine.
  static_cast<void>(::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_DONTNEED));
  if (auto made = make_durable_folder(target.parent_path()); !made) return made;
  if (::rename(path_.c_str(), target.c_str()) != 0) return system_error(errno, "cannot create", target);
  file_.close();
  return sync_folder(target.parent_path());
}

Result<std::string_view> compress_block(std::string_view bytes) {
  if (bytes.size() > kMaxBlockBytes) return Error{Errc::too_large, "a backup block is larger than 128 MiB"};
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  ZSTD_freeCCtx);
  thread_local std::string buffer;
  buffer.resize(std::max(buffer.size(), ZSTD_compressBound(bytes.size())));
  const std::size_t stored = ZSTD_compressCCtx(context.get(), buffer.data(), buffer.size(), bytes.data(),
                                               bytes.size(), kBlockZstdLevel);
  if (ZSTD_isError(stored) != 0)
    return Error{Errc::internal, std::string("cannot compress: ") + ZSTD_getErrorName(stored)};
  return std::string_view(buffer.data(), stored);
}

Result<void> BlockWriter::add(std::uint64_t stream, std::string_view bytes) {
  const auto payload = compress_block(bytes);
  return payload ? add_compressed(stream, bytes.size(), *payload) : payload.error();
}

Result<void> BlockWriter::add_compressed(std::uint64_t stream, std::size_t plain_bytes,
                                         std::string_view payload) {
  last_block_ = file_.size();
  std::string header;
  append_little_endian(header, stream);
  append_little_endian(header, static_cast<std::uint32_t>(payload.size()));
  append_little_endian(header, static_cast<std::uint32_t>(plain_bytes));
  append_little_endian<std::uint64_t>(header, XXH3_64bits(payload.data(), payload.size()));
  append_little_endian<std::uint64_t>(header,
                                      XXH3_64bits_withSeed(header.data(), kBlockFieldBytes, last_block_));
  if (auto written = file_.append(header); !written) return written;
  return file_.append(payload);
}

Result<void> BlockWriter::publish(const std::filesystem::path& folder, const std::string& name) {
  std::string trailer;
  append_little_endian(trailer, last_block_);
  append_little_endian(trailer, trailer_checksum(name, last_block_, file_.size()));
  if (auto written = file_.append(trailer); !written) return written;
  return file_.publish(folder / name);
}

std::uint64_t BlockReader::Block::end() const { return offset + kBlockHeaderBytes + stored_bytes; }

Result<BlockReader> BlockReader::open(const std::filesystem::path& folder, const std::string& name) {
  return std::move(open_all(folder, {&name, 1}).front());
}

std::deque<Result<BlockReader>> BlockReader::open_all(const std::filesystem::path& folder,
                                                      std::span<const std::string> names) {
  std::deque<Result<BlockReader>> files;
  for (const std::string& name : names) {
    const Result<BlockReader>& file = files.emplace_back(open_unchecked(folder, name));
    if (file) static_cast<void>(::posix_fadvise(file->file_.get(), 0, kFileStartBytes, POSIX_FADV_WILLNEED));
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!files[i]) continue;
    if (const auto checked = files[i]->read_trailer(names[i]); !checked) files[i] = checked.error();
  }
  return files;
}

Result<BlockReader> BlockReader::open_unchecked(const std::filesystem::path& folder,
                                                const std::string& name) {
  const std::string path = folder / name;
  Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 && errno == ENOENT) return Error{Errc::corrupt, path + " is missing"};
  struct stat about {};
  if (file.get() < 0 || ::fstat(file.get(), &about) != 0) return system_error(errno, "cannot open", path);
  BlockReader reader(path, std::move(file));
  const auto size = static_cast<std::uint64_t>(about.st_size);
  reader.end_ = size - std::min<std::uint64_t>(size, kBlockTrailerBytes);
  return reader;
}

Result<void> BlockReader::read_trailer(const std::string& name) {
  auto start = read_exactly(0, std::min(size(), kFileStartBytes));
  if (!start) return start.error();
  start_ = std::move(*start);
  const auto trailer = read_exactly(end_, kBlockTrailerBytes);
  if (!trailer) return trailer.error();
  last_block_ = get_little_endian<std::uint64_t>(*trailer);
  if (get_little_endian<std::uint64_t>(*trailer, 8) == trailer_checksum(name, last_block_, end_)) return {};
  return Error{Errc::corrupt, path_ + " is truncated or damaged: it has no valid trailer"};
}

std::uint64_t BlockReader::size() const { return end_ + kBlockTrailerBytes; }

Result<BlockReader::Block> BlockReader::block_at(std::uint64_t offset) const {
  const auto header = read_exactly(offset, kBlockHeaderBytes);
  if (!header) return header.error();
  const Block block{
      offset, get_little_endian<std::uint64_t>(*header), get_little_endian<std::uint32_t>(*header, 8),
      get_little_endian<std::uint32_t>(*header, 12), get_little_endian<std::uint64_t>(*header, 16)};
  const bool is_intact = get_little_endian<std::uint64_t>(*header, kBlockFieldBytes) ==
                         XXH3_64bits_withSeed(header->data(), kBlockFieldBytes, offset);
  if (is_intact && block.end() <= end_ && block.plain_bytes <= kMaxBlockBytes &&
      block.stored_bytes <= ZSTD_compressBound(block.plain_bytes))
    return block;
  return damage("invalid block header at byte " + std::to_string(offset));
}

Result<std::string> BlockReader::read(const Block& block) const {
  const auto stored = read_stored(block);
  if (!stored) return stored.error();
  thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                                  ZSTD_freeDCtx);
  std::string plain(block.plain_bytes, '\0');
  if (ZSTD_decompressDCtx(context.get(), plain.data(), plain.size(), stored->data(), stored->size()) !=
      plain.size())
    return damage("cannot decompress the block at byte " + std::to_string(block.offset));
  return plain;
}

Result<std::string> BlockReader::read_last() const {
  const auto block = block_at(last_block_);
  return block ? read(*block) : block.error();
}

Result<void> BlockReader::for_each(const std::function<Result<void>(const Block&)>& visit) const {
  for (std::uint64_t offset = 0; offset < end_;) {
    const auto block = block_at(offset);
    if (!block) return block.error();
    if (auto visited = visit(*block); !visited) return visited;
    offset = block->end();
  }
  return {};
}

Result<void> BlockReader::verify(const std::function<void(std::uint64_t bytes)>& on_read) const {
  on_read(kBlockTrailerBytes);
  return for_each([&](const Block& block) -> Result<void> {
    if (const auto stored = read_stored(block); !stored) return stored.error();
    on_read(block.end() - block.offset);
    return {};
  });
}

Error BlockReader::damage(const std::string& what) const {
  return {Errc::corrupt, path_ + " is damaged: " + what};
}

Result<std::string> BlockReader::read_exactly(std::uint64_t offset, std::size_t size) const {
  if (offset < start_.size() && size <= start_.size() - offset) return start_.substr(offset, size);
  std::string bytes(size, '\0');
  for (std::size_t filled = 0; filled < size;) {
    const ssize_t count =
        ::pread(file_.get(), bytes.data() + filled, size - filled, static_cast<off_t>(offset + filled));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return system_error(errno, "cannot read", path_);
    if (count == 0) return Error{Errc::corrupt, path_ + " is truncated"};
    filled += static_cast<std::size_t>(count);
  }
  return bytes;
}

Result<std::string> BlockReader::read_stored(const Block& block) const {
  auto stored = read_exactly(block.offset + kBlockHeaderBytes, block.stored_bytes);
  if (stored && XXH3_64bits(stored->data(), stored->size()) != block.checksum)
    return damage("checksum mismatch in the block at byte " + std::to_string(block.offset));
  return stored;
}

}  // namespace dkv::backup
