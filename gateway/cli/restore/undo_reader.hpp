// Reads an undo file as batches of the operations that bring back its earlier state: a put for each saved
// record, and a delete for each added key. It holds only a few batches in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "gateway/cli/data/text_input.hpp"
#include "gateway/cli/restore/undo_format.hpp"
#include "gateway/recovery/restore/record_stream.hpp"

namespace dkv::cli {

/// Errors: bad_request, which names the line and the cause.
class UndoReader final : public BatchSource {
 public:
  /// Reads the origin, at the start of the file. The file stays the caller's, and must be seekable.
  static Result<std::unique_ptr<UndoReader>> open(std::FILE* file);
  /// Use open().
  explicit UndoReader(std::FILE* file) : text_(file) {}

  const UndoOrigin& origin() const { return origin_; }
  /// Its undo_file_id(). Empty until take() has read an entry.
  const std::string& id() const { return id_; }
  /// Never waits.
  Result<BatchPtr> take(std::chrono::milliseconds wait) override;
  bool is_finished() const override { return is_at_end_ && !next_; }

 private:
  Result<void> read_origin();
  /// False at the end of the file.
  Result<bool> read_line();
  /// Sets `next_`, or `is_at_end_`.
  Result<void> read_entry();
  Error damaged_line(const std::string& why) const;

  TextInput text_;
  std::string line_;
  std::uint64_t line_number_ = 0;
  bool is_line_cut_ = false;  // the file ends within it
  UndoOrigin origin_;
  std::string id_;
  std::uint64_t entries_ = 0;
  std::optional<UndoEntry> next_;
  bool is_at_end_ = false;
  std::size_t held_bytes_ = 0;  // by all batches that exist
};

}  // namespace dkv::cli
