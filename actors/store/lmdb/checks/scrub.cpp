#include "actors/store/lmdb/checks/scrub.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <fstream>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/format/data_file.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv::lmdb {

namespace {

// A checkpoint may wait for one step.
constexpr std::uint64_t kScrubStepBytes = std::uint64_t{1} << 20;
// Each step reads the free list again. A long one makes the steps longer, to keep its share small.
constexpr std::uint64_t kStepsPerOutline = 4;
constexpr std::uint64_t kMaxScrubStepBytes = 16 * kScrubStepBytes;
constexpr std::size_t kMaxProgressBytes = 4096;

/// Where a pass stands.
struct ScrubPlace {
  bool is_in_index = false;  // the records come first
  std::uint64_t transaction = 0;
  LmdbPages::Walked walked;

  std::string encode() const {
    std::string bytes;
    const LmdbPages::Tree& found = walked.found;
    for (const std::uint64_t number :
         {std::uint64_t{is_in_index}, walked.is_countable ? transaction : 0, found.branch_pages,
          found.leaf_pages, found.overflow_pages, found.entries})
      append_little_endian(bytes, number);
    return bytes + walked.next_key;
  }

  /// The counts are of use only while nothing has been committed.
  static ScrubPlace decode(std::string_view bytes, std::uint64_t transaction) {
    constexpr std::size_t kNumbers = 6;
    ScrubPlace place{false, transaction, {}};
    if (bytes.size() < kNumbers * sizeof(std::uint64_t)) return place;
    const auto next = [&] {
      const auto number = get_little_endian<std::uint64_t>(bytes);
      bytes.remove_prefix(sizeof number);
      return number;
    };
    place.is_in_index = next() != 0;
    place.walked.is_countable = next() == transaction;
    LmdbPages::Tree& found = place.walked.found;
    for (std::uint64_t* count :
         {&found.branch_pages, &found.leaf_pages, &found.overflow_pages, &found.entries})
      *count = next();
    place.walked.next_key = bytes;
    return place;
  }
};

/// A file system without direct reads, such as tmpfs, has no disk below its cache.
Descriptor open_for_scrub(const std::string& path, Store::ScrubReads reads) {
  const int flags = O_RDONLY | O_CLOEXEC;
  const int file = ::open(path.c_str(), reads == Store::ScrubReads::direct ? flags | O_DIRECT : flags);
  return Descriptor(file < 0 && errno == EINVAL ? ::open(path.c_str(), flags) : file);
}

/// Entries of the index have no checksum. A damaged one shows as a record without its entry.
bool scrub_records(StoreOutline& outline, LmdbPages::Walked& walked, std::uint64_t bytes) {
  const auto visit = [&](std::string_view key, const LmdbPages::Value& value) {
    const auto record = verify_record(key, value.bytes);
    if (!record) return outline.add_problem(value.offset, record.error().message);
    if (record->expires_ms != 0 &&
        !outline.pages().contains(outline.expiry(), kExpiryTreeName, encode_expiry(record->expires_ms, key)))
      outline.add_problem(value.offset, "the expiry index lacks this record");
  };
  return outline.pages().walk_some(outline.records(), kRecordsTreeName, walked, bytes, visit);
}

}  // namespace

Result<ScrubStep> scrub_some(const std::string& folder, std::string_view resume_at, Store::ScrubReads reads) {
  const std::string path = folder + "/data.mdb";
  const Descriptor descriptor = open_for_scrub(path, reads);
  if (descriptor.get() < 0) return system_error(errno, "cannot open", path);
  const DataFile file(descriptor.get());
  StoreOutline outline(file);
  if (auto sound = outline.result(); !sound) return sound.error();
  LmdbPages& pages = outline.pages();
  const std::uint64_t bytes =
      std::clamp(kStepsPerOutline * pages.bytes_read(), kScrubStepBytes, kMaxScrubStepBytes);
  ScrubPlace place = ScrubPlace::decode(resume_at, pages.transaction());
  if (!place.is_in_index && scrub_records(outline, place.walked, bytes))
    place = {true, place.transaction, {}};
  const bool is_complete =
      place.is_in_index && pages.walk_some(outline.expiry(), kExpiryTreeName, place.walked, bytes,
                                           [](std::string_view, const LmdbPages::Value&) {});
  if (auto sound = outline.result(); !sound) return sound.error();
  return ScrubStep{is_complete ? std::string() : place.encode(), pages.bytes_read()};
}

ScrubProgress load_scrub_progress(const std::string& folder) {
  std::string bytes(kMaxProgressBytes, '\0');
  std::ifstream file(folder + "/scrub", std::ios::binary);
  bytes.resize(static_cast<std::size_t>(file.read(bytes.data(), std::ssize(bytes)).gcount()));
  return decode_scrub_progress(bytes).value_or(ScrubProgress{});
}

void save_scrub_progress(const std::string& folder, const ScrubProgress& progress) {
  std::ofstream(folder + "/scrub", std::ios::binary) << encode_scrub_progress(progress);
}

}  // namespace dkv::lmdb
