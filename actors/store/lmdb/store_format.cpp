#include "actors/store/lmdb/store_format.hpp"

#include <algorithm>
#include <array>
#include <cstring>

#include "actors/runtime/fast_xxhash.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv {

namespace {

constexpr char kRecordVersion = 1;
constexpr char kVersionWithHeadChecksum = 2;
constexpr std::size_t kHeadChecksumBytes = sizeof(std::uint64_t);
constexpr std::size_t kExpiresOffset = 2 + 2 * sizeof(std::uint64_t);
constexpr std::size_t kChecksumOffset = kExpiresOffset + sizeof(std::uint64_t);
static_assert(kRecordHeaderBytes == kChecksumOffset + sizeof(std::uint64_t));

std::uint64_t checksum_of(std::string_view key, std::string_view header, std::string_view value) {
  const std::uint64_t seed =
      XXH3_64bits_withSeed(header.data(), header.size(), XXH3_64bits(key.data(), key.size()));
  return XXH3_64bits_withSeed(value.data(), value.size(), seed);
}

std::uint64_t head_checksum_of(std::string_view key, std::string_view stored) {
  return XXH3_64bits_withSeed(stored.data(), kRecordHeaderBytes,
                              XXH3_64bits_withSeed(key.data(), key.size(), stored.size()));
}

/// The polynomial x^8 + x^2 + x + 1. It detects any odd number of flipped bits, and any change of one byte.
std::uint8_t head_check_of(std::string_view key, std::string_view stored) {
  std::array<char, sizeof(std::uint32_t)> size{};
  put_little_endian(size.data(), static_cast<std::uint32_t>(stored.size()));
  unsigned crc = 0xff;
  for (const std::string_view part :
       {key, stored.substr(2, kChecksumOffset - 2), {size.data(), size.size()}}) {
    for (const char byte : part) {
      crc ^= static_cast<unsigned char>(byte);
      for (int bit = 0; bit < 8; ++bit) crc = crc << 1 ^ (crc >> 7) * 0x107;
    }
  }
  return static_cast<std::uint8_t>(crc);
}

Position position_at(std::string_view bytes, std::size_t at) {
  return {Epoch{get_little_endian<std::uint64_t>(bytes, at)},
          Seq{get_little_endian<std::uint64_t>(bytes, at + 8)}};
}

void append_position(std::string& out, Position position) {
  append_little_endian(out, position.epoch.value);
  append_little_endian(out, position.seq.value);
}

constexpr std::size_t kPositionBytes = 16;
constexpr std::size_t kSealBytes = 8;

std::string sealed(std::string bytes) {
  append_little_endian(bytes, XXH3_64bits(bytes.data(), bytes.size()));
  return bytes;
}

/// What was sealed; nothing when it is not what it was.
std::optional<std::string_view> unsealed(std::string_view bytes) {
  if (bytes.size() < kSealBytes) return std::nullopt;
  const std::string_view content = bytes.substr(0, bytes.size() - kSealBytes);
  if (get_little_endian<std::uint64_t>(bytes, content.size()) !=
      XXH3_64bits(content.data(), content.size())) {
    return std::nullopt;
  }
  return content;
}

}  // namespace

std::size_t record_bytes(const RecordView& record, bool with_head_checksum) {
  const std::size_t size = kRecordHeaderBytes + record.value.size();
  return with_head_checksum && size > kMaxSmallRecordBytes ? size + kHeadChecksumBytes : size;
}

void fill_record(char* header, const RecordView& record, bool with_head_checksum) {
  const std::string_view stored(header, record_bytes(record, with_head_checksum));
  const bool is_large = stored.size() > kMaxSmallRecordBytes;
  std::memset(header, 0, kRecordHeaderBytes);
  header[0] = is_large && with_head_checksum ? kVersionWithHeadChecksum : kRecordVersion;
  put_little_endian(header + 2, record.version.epoch.value);
  put_little_endian(header + 10, record.version.seq.value);
  put_little_endian(header + kExpiresOffset, record.expires_ms);
  if (is_large && !with_head_checksum) header[1] = static_cast<char>(head_check_of(record.key, stored));
  put_little_endian(header + kChecksumOffset,
                    checksum_of(record.key, {header, kChecksumOffset}, record.value));
  if (has_head_checksum(stored))
    put_little_endian(header + kRecordHeaderBytes, head_checksum_of(record.key, stored));
  record.value.copy(header + stored.size() - record.value.size(), record.value.size());
}

RecordHead head_in(std::string_view stored) {
  if (stored.size() < kRecordHeaderBytes) return {};
  return {position_at(stored, 2), get_little_endian<std::uint64_t>(stored, kExpiresOffset),
          value_size(stored)};
}

std::size_t value_size(std::string_view stored) {
  if (has_head_checksum(stored)) return stored.size() - kRecordHeaderBytes - kHeadChecksumBytes;
  return stored.size() - std::min(stored.size(), kRecordHeaderBytes);
}

bool has_head_checksum(std::string_view stored) {
  return stored.size() > kMaxSmallRecordBytes && stored[0] == kVersionWithHeadChecksum;
}

RecordView record_in(std::string_view key, std::string_view stored) {
  const RecordHead head = head_in(stored);
  return {key, head.version, stored.substr(stored.size() - head.size), head.expires_ms};
}

bool passes_head_check(std::string_view key, std::string_view stored) {
  if (has_head_checksum(stored))
    return get_little_endian<std::uint64_t>(stored, kRecordHeaderBytes) == head_checksum_of(key, stored);
  return stored[0] == kRecordVersion && stored[1] != 0 &&
         static_cast<std::uint8_t>(stored[1]) == head_check_of(key, stored);
}

bool is_intact_record(std::string_view key, std::string_view stored) {
  if (stored.size() < kRecordHeaderBytes) return false;
  if (stored[0] != kRecordVersion && !(has_head_checksum(stored) && passes_head_check(key, stored)))
    return false;
  return get_little_endian<std::uint64_t>(stored, kChecksumOffset) ==
         checksum_of(key, stored.substr(0, kChecksumOffset), stored.substr(stored.size() - value_size(stored)));
}

Result<RecordView> decode_record(std::string_view key, std::string_view stored) {
  if (!is_intact_record(key, stored)) {
    const char* const what = stored.size() < kRecordHeaderBytes                         ? "too short"
                             : stored[0] == kRecordVersion || has_head_checksum(stored) ? "wrong checksum"
                                                                                        : "unknown version";
    return Error{Errc::corrupt,
                 "the record of a " + std::to_string(key.size()) + "-byte key is damaged: " + what};
  }
  return record_in(key, stored);
}

void fill_expiry(char* bytes, std::uint64_t at_ms) {
  for (int shift = 56; shift >= 0; shift -= 8) *bytes++ = static_cast<char>(at_ms >> shift & 0xff);
}

std::string encode_expiry(std::uint64_t at_ms, std::string_view key) {
  std::string bytes(kExpiryBytes, '\0');
  fill_expiry(bytes.data(), at_ms);
  return bytes.append(key);
}

std::optional<std::uint64_t> expiry_in(std::string_view stored) {
  if (stored.size() <= kExpiryBytes) return std::nullopt;
  std::uint64_t at_ms = 0;
  for (const char byte : stored.substr(0, kExpiryBytes))
    at_ms = at_ms << 8 | static_cast<unsigned char>(byte);
  return at_ms;
}

std::string encode_position(Position position) {
  std::string out;
  append_position(out, position);
  return sealed(std::move(out));
}

std::optional<Position> decode_position(std::string_view bytes) {
  const auto position = unsealed(bytes);
  if (!position || position->size() != kPositionBytes) return std::nullopt;
  return position_at(*position, 0);
}

std::string encode_import(const Import& import) {
  std::string out;
  append_little_endian(out, std::uint8_t{import.begun});
  append_little_endian(out, std::uint8_t{import.ended});
  append_position(out, import.until);
  append_little_endian(out, import.records);
  append_little_endian(out, import.bytes);
  return sealed(out + import.next_key);
}

std::optional<Import> decode_import(std::string_view stored) {
  constexpr std::size_t kFixedBytes = 2 + kPositionBytes + 2 * sizeof(std::uint64_t);
  const auto bytes = unsealed(stored);
  if (!bytes || bytes->size() < kFixedBytes) return std::nullopt;
  Import import;
  import.begun = (*bytes)[0] != 0;
  import.ended = (*bytes)[1] != 0;
  import.until = position_at(*bytes, 2);
  import.records = get_little_endian<std::uint64_t>(*bytes, 18);
  import.bytes = get_little_endian<std::uint64_t>(*bytes, 26);
  import.next_key = bytes->substr(kFixedBytes);
  return import;
}

std::string encode_scrub_progress(const ScrubProgress& progress) {
  std::string out;
  append_little_endian(out, progress.completed_ms);
  return sealed(out + progress.resume_at);
}

std::optional<ScrubProgress> decode_scrub_progress(std::string_view stored) {
  const auto bytes = unsealed(stored);
  if (!bytes || bytes->size() < sizeof(std::uint64_t)) return std::nullopt;
  return ScrubProgress{get_little_endian<std::uint64_t>(*bytes),
                       std::string(bytes->substr(sizeof(std::uint64_t)))};
}

}  // namespace dkv
