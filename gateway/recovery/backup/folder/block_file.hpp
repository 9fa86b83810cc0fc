// The container of every backup file: compressed blocks with checksums, and a trailer that proves that the
// file is complete and has its own name. Every error names the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "actors/runtime/descriptor.hpp"
#include "messages/result.hpp"

namespace dkv::backup {

/// Creates a folder with mode 700 unless it exists, and makes its name durable.
Result<void> make_durable_folder(const std::filesystem::path& folder);

/// A file with mode 600 under a temporary name. It is deleted unless it is published.
class StagedFile {
 public:
  explicit StagedFile(std::filesystem::path path) : path_(std::move(path)) {}
  ~StagedFile();
  StagedFile(const StagedFile&) = delete;
  StagedFile& operator=(const StagedFile&) = delete;

  /// The first call creates the file. Errors: disk_full, io_error.
  Result<void> append(std::string_view bytes);
  /// Makes the file durable under its final name.
  Result<void> publish(const std::filesystem::path& target);
  std::uint64_t size() const { return size_; }

 private:
  Result<void> write_back();

  std::filesystem::path path_;
  Descriptor file_;
  std::uint64_t size_ = 0;
  std::uint64_t written_back_ = 0;
};

/// The result is valid until the thread's next call. Errors: too_large.
Result<std::string_view> compress_block(std::string_view bytes);

class BlockWriter {
 public:
  explicit BlockWriter(std::filesystem::path temporary) : file_(std::move(temporary)) {}

  /// Readers select blocks by `stream`. Errors: disk_full, io_error, too_large.
  Result<void> add(std::uint64_t stream, std::string_view bytes);
  /// Like add(), with the result of compress_block().
  Result<void> add_compressed(std::uint64_t stream, std::size_t plain_bytes, std::string_view payload);
  /// Completes the file, and makes it durable as `name`, which is relative to the backup folder.
  Result<void> publish(const std::filesystem::path& folder, const std::string& name);
  std::uint64_t size() const { return file_.size(); }

 private:
  StagedFile file_;
  std::uint64_t last_block_ = 0;
};

/// Errors: corrupt if the file is missing, truncated or damaged; io_error.
class BlockReader {
 public:
  struct Block {
    std::uint64_t offset = 0;
    std::uint64_t stream = 0;
    std::uint32_t stored_bytes = 0;
    std::uint32_t plain_bytes = 0;
    std::uint64_t checksum = 0;
    /// The offset of the next block.
    std::uint64_t end() const;
  };

  /// Checks the trailer.
  static Result<BlockReader> open(const std::filesystem::path& folder, const std::string& name);
  /// Like open() for each name, but the disk reads the files at the same time.
  static std::deque<Result<BlockReader>> open_all(const std::filesystem::path& folder,
                                                  std::span<const std::string> names);

  /// Blocks lie between offset 0 and this one.
  std::uint64_t end() const { return end_; }
  std::uint64_t size() const;
  Result<Block> block_at(std::uint64_t offset) const;
  Result<std::string> read(const Block& block) const;
  Result<std::string> read_last() const;
  /// Visits every block in order, until `visit` fails.
  Result<void> for_each(const std::function<Result<void>(const Block&)>& visit) const;
  /// Checks every checksum, and reports the bytes of each step.
  Result<void> verify(const std::function<void(std::uint64_t bytes)>& on_read) const;
  Error damage(const std::string& what) const;

 private:
  BlockReader(std::string path, Descriptor file) : path_(std::move(path)), file_(std::move(file)) {}
  static Result<BlockReader> open_unchecked(const std::filesystem::path& folder, const std::string& name);
  Result<void> read_trailer(const std::string& name);
  Result<std::string> read_exactly(std::uint64_t offset, std::size_t size) const;
  Result<std::string> read_stored(const Block& block) const;

  std::string path_;
  Descriptor file_;
  std::string start_;  // the first bytes; most point files have no more
  std::uint64_t end_ = 0;
  std::uint64_t last_block_ = 0;
};

}  // namespace dkv::backup
