#include "gateway/cli/restore/undo_reader.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

/// A byte of a value takes up to six in JSON.
constexpr std::size_t kLongestUndoLine = 6 * kMaxRequestBytes;

std::size_t size_in_batch(const UndoEntry& entry) {
  return entry.before.key.size() + entry.before.value.size() + entry.before.content_type.size();
}

}  // namespace

Result<std::unique_ptr<UndoReader>> UndoReader::open(std::FILE* file) {
  if (std::fseek(file, 0, SEEK_SET) != 0)
    return Error{Errc::bad_request, "the undo file is read several times, so it cannot be a pipe"};
  auto reader = std::make_unique<UndoReader>(file);
  if (auto read = reader->read_origin(); !read) return read.error();
  return reader;
}

Result<void> UndoReader::read_origin() {
  if (auto decoded = text_.decode(""); !decoded) return decoded;
  text_.allow_cut_character();
  auto has_line = read_line();
  if (!has_line) return has_line.error();
  if (!*has_line) return Error{Errc::bad_request, "the file is empty"};
  if (!is_undo_header(line_)) {
    return Error{Errc::bad_request,
                 R"(this is not a whole undo file, which starts with the line {"distrikv_undo":1}. )"
                 "To store the records that it has, use distrikv import"};
  }
  has_line = read_line();
  if (!has_line) return has_line.error();
  if (!*has_line) return Error{Errc::bad_request, "the undo file is truncated after its first line"};
  auto origin = parse_undo_origin(line_);
  if (!origin && origin.error().code == Errc::wrong_version)
    return Error{
        Errc::wrong_version,
        "this undo file is from 0.5.0, which saved only the replaced records, without their deadlines"};
  if (!origin) return damaged_line(origin.error().message);
  origin_ = std::move(*origin);
  return {};
}

Result<bool> UndoReader::read_line() {
  text_.skip_space();
  line_number_ = text_.line();
  line_.clear();
  is_line_cut_ = true;
  while (is_line_cut_) {
    const std::string_view ahead = text_.ahead();
    if (ahead.empty()) break;
    const std::size_t size = std::min(ahead.find('\n'), ahead.size());
    is_line_cut_ = size == ahead.size();
    if (line_.size() + size > kLongestUndoLine) return damaged_line("it is too long");
    line_.resize(line_.size() + size);
    text_.sgetn(line_.data() + line_.size() - size, static_cast<std::streamsize>(size));
  }
  if (!text_.problem()) return !line_.empty();
  return Error{Errc::bad_request,
               "cannot read line " + std::to_string(line_number_) + " of the undo file: " + text_.cause()};
}

Result<void> UndoReader::read_entry() {
  const auto has_line = read_line();
  Result<void> read;
  if (!has_line) {
    read = has_line.error();
  } else if (*has_line) {
    if (is_undo_header(line_)) {
      return Error{Errc::bad_request, "another undo file starts at line " + std::to_string(line_number_) +
                                          ". Undo each file by itself, the newest first"};
    }
    auto entry = parse_undo_entry(line_);
    if (entry) {
      next_ = std::move(*entry);
      if (++entries_ == 1) id_ = undo_file_id(*next_);
      return {};
    }
    read = damaged_line(entry.error().message);
  }
  is_at_end_ = true;
  // An interruption may leave anything after the synced entries. The restore had not sent those writes.
  if (entries_ >= origin_.entries) return {};
  if (!read) return read;
  return Error{Errc::bad_request, "the undo file is truncated, or lines were removed: it has " +
                                      std::to_string(entries_) + " of " + std::to_string(origin_.entries) +
                                      " keys"};
}

Error UndoReader::damaged_line(const std::string& why) const {
  const std::string line = "line " + std::to_string(line_number_);
  if (is_line_cut_ && !nlohmann::json::accept(line_))
    return {Errc::bad_request, "the undo file is truncated in " + line};
  return {Errc::bad_request, line + " of the undo file is damaged or was edited: " + why};
}

Result<BatchSource::BatchPtr> UndoReader::take(std::chrono::milliseconds /*wait*/) {
  if (!next_ && !is_at_end_) {
    if (auto read = read_entry(); !read) return read.error();
  }
  if (!next_ || held_bytes_ >= kWindowBytes) return BatchPtr();
  const std::size_t capacity = std::max(size_in_batch(*next_), kBatchBytes);
  held_bytes_ += capacity;
  BatchPtr batch(new RecordBatch, [this, capacity](const RecordBatch* done) {
    delete done;
    held_bytes_ -= capacity;
  });
  batch->bytes.reserve(capacity);
  while (next_ && batch->count < kBatchRecords && batch->bytes.size() + size_in_batch(*next_) <= capacity) {
    const rpc::ScanItem& before = next_->before;
    Operation& write = batch->add({before.key, {}, before.value, before.content_type, before.ttl_ms});
    if (next_->note.replaced == Position{}) write.code = OpCode::remove;
    batch->undo_notes.emplace(write.key, next_->note);
    next_.reset();
    if (auto read = read_entry(); !read) return read.error();
  }
  return batch;
}

}  // namespace dkv::cli
