#include "actors/log/log_files.hpp"

#include <algorithm>
#include <utility>
#include <xxhash.h>

namespace dkv {

namespace {
// A file that is no segment yet, or none any more: "spare-new", or with the number that the segment had.
constexpr std::string_view kSparePrefix = "spare-";

/// Of one life of a file: segment numbers are used once.
std::uint64_t life_salt(std::uint64_t salt, std::uint64_t number) {
  return XXH3_64bits_withSeed(&number, sizeof number, salt);
}

std::string spare_name(const std::string& what) { return std::string(kSparePrefix) + what; }
}  // namespace

Result<std::vector<std::uint64_t>> LogFiles::list() {
  auto files = disk_->list();
  if (!files) return files.error();
  if (auto read = read_seal(std::ranges::find(*files, kSealFile) != files->end()); !read) return read.error();
  spares_.clear();
  left_over_.clear();
  std::vector<std::uint64_t> numbers;
  for (std::string& name : *files) {
    if (name.starts_with(kSparePrefix))
      spares_.push_back(std::move(name));
    else if (const std::uint64_t number = segment_number(name); number != 0)
      numbers.push_back(number);
  }
  if (!numbers.empty()) next_number_ = numbers.back() + 1;
  if (seal_) next_number_ = std::max(next_number_, seal_->last_segment() + 1);  // its file may be missing
  return numbers;
}

Result<OpenSegment> LogFiles::open_segment(std::uint64_t number) const {
  OpenSegment segment;
  segment.number = number;
  segment.name = segment_name(number);
  auto file = disk_->open(segment.name, false);
  if (!file) return file.error();
  segment.file = std::move(*file);
  auto bytes = segment.file->read(0, kSegmentHeaderBytes);
  if (!bytes && bytes.error().code != Errc::corrupt) return bytes.error();
  segment.has_bad_sector = !bytes;
  auto header = bytes ? decode_segment_header(*bytes) : bytes.error();
  if (!header && !(seal_ && seal_->headers.contains(number))) return header.error();
  segment.has_damaged_header = !header;
  segment.header = header ? *header : seal_->headers.at(number);
  segment.start.after = segment.header.prev;
  segment.end = std::max<std::uint64_t>(segment.file->size(), kSegmentHeaderBytes);  // until it is scanned
  return segment;
}

Result<OpenSegment> LogFiles::begin_segment(Position prev, SegmentBegins begins, std::string_view zeros) {
  if (spares_.empty()) spares_.push_back(spare_name("new"));
  OpenSegment segment;
  segment.number = next_number_;
  segment.name = segment_name(segment.number);
  segment.header = {options_.shard, life_salt(options_.salt, segment.number), prev, begins};
  segment.start.after = prev;
  auto file = disk_->open(spares_.back(), true);
  if (!file) return file.error();
  segment.file = std::move(*file);
  const std::string header = encode_segment_header(segment.header);
  auto written = segment.file->write(0, {header, zeros});
  if (written) written = segment.file->sync();
  if (!written) {
    if (!zeros.empty() && written.error().code == Errc::disk_full) segment.file->shrink(0);
    // A spare with a bad sector would stop the log after every start.
    if (written.error().code == Errc::io_error && disk_->remove(spares_.back())) spares_.pop_back();
    return written.error();
  }
  if (auto renamed = disk_->rename(spares_.back(), segment.name); !renamed) return renamed.error();
  spares_.pop_back();
  ++next_number_;
  return segment;
}

Result<void> LogFiles::free_oldest(SegmentChain& chain, std::size_t count, bool keeps_spares) {
  // What one checkpoint frees fills up until the next. One that frees fewer does not yet mean that all do.
  most_spares_ = std::max({kFewestSpares, count, most_spares_ - 1});
  // One at a time, each durably: a crash in between leaves a log without a gap.
  for (; count > 0; --count) {
    if (auto done = free_segment(chain.segments.front(), keeps_spares); !done) return done;
    chain.segments.erase(chain.segments.begin());
    chain.epochs.trim(chain.begin());
  }
  return remove_spares(keeps_spares ? most_spares_ : 0);
}

Result<void> LogFiles::free_segment(const OpenSegment& segment, bool keeps_spares) {
  const bool fits = segment.file->size() < 2 * options_.segment_bytes && !segment.has_bad_sector;
  if (!keeps_spares || !fits || spares_.size() >= most_spares_) return disk_->remove(segment.name);
  std::string spare = spare_name(std::to_string(segment.number));
  if (auto renamed = disk_->rename(segment.name, spare); !renamed) {
    // Whichever name it has, this one must not stay in the way of the segments behind it.
    if (renamed.error().code != Errc::disk_full) return disk_->remove(segment.name);
    return renamed;
  }
  spares_.push_back(std::move(spare));
  return {};
}

Result<void> LogFiles::remove_spares(std::size_t kept) {
  while (spares_.size() > kept) {
    if (auto removed = disk_->remove(spares_.back()); !removed) return removed;
    spares_.pop_back();
  }
  return {};
}

/// Oldest first.
Result<void> LogFiles::remove_left_over() {
  std::ranges::sort(left_over_);
  for (const std::uint64_t number : std::exchange(left_over_, {})) {
    if (auto removed = disk_->remove(segment_name(number)); !removed) return removed;
  }
  return {};
}

// ---- the seal

Result<void> LogFiles::read_seal(bool exists) {
  seal_.reset();
  is_seal_damaged_ = false;
  if (!exists) return {};
  const auto file = disk_->open(kSealFile, false);
  if (!file) return file.error();
  const auto bytes = (*file)->read(0, (*file)->size());
  if (!bytes && bytes.error().code != Errc::corrupt) return bytes.error();
  if (bytes) seal_ = decode_log_seal(*bytes);
  is_seal_damaged_ = !seal_;
  return {};
}

Result<void> LogFiles::write_seal(const LogSeal& seal) {
  const auto file = disk_->open(kSealFile, true);
  if (!file) return file.error();
  if (auto written = (*file)->write(0, {encode_log_seal(seal)}); !written) return written;
  return (*file)->sync();
}

Result<void> LogFiles::seal(const SegmentChain& chain) {
  if (chain.segments.empty()) return {};
  seal_ = LogSeal{.head = chain.head, .is_final = true, .headers = {}};
  for (const OpenSegment& segment : chain.segments) seal_->headers.emplace(segment.number, segment.header);
  auto written = write_seal(*seal_);
  // Half a seal would be reported as damage.
  if (!written && disk_->remove(kSealFile)) seal_.reset();
  return written;
}

Result<void> LogFiles::unseal() {
  if (!seal_ || !seal_->is_final) return {};
  seal_->is_final = false;
  return write_seal(*seal_) ? Result<void>{} : disk_->remove(kSealFile);
}

Result<void> LogFiles::remove_damaged_seal() {
  is_seal_damaged_ = false;
  return disk_->remove(kSealFile);
}

}  // namespace dkv
