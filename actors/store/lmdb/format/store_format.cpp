#include "actors/store/lmdb/format/store_format.hpp"

#include <algorithm>
#include <array>
#include <cstring>

#include "actors/runtime/fast_xxhash.hpp"
#include "actors/store/lmdb/format/layout.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv {

namespace {

constexpr char kRecordVersion = 1;
constexpr char kVersionWithHeadChecksum = 2;
constexpr char kCompressedVersion = 3;
constexpr std::size_t kCompressedHeaderBytes = kRecordHeaderBytes + sizeof(std::uint16_t);
constexpr std::size_t kHeadChecksumBytes = sizeof(std::uint64_t);
constexpr std::size_t kExpiresOffset = 2 + 2 * sizeof(std::uint64_t);
constexpr std::size_t kChecksumOffset = kExpiresOffset + sizeof(std::uint64_t);
static_assert(kRecordHeaderBytes == kChecksumOffset + sizeof(std::uint64_t));

bool is_compressed(std::string_view stored) {
  return stored.size() > kCompressedHeaderBytes && stored[0] == kCompressedVersion;
}

std::size_t header_bytes_of(std::string_view stored) {
  return is_compressed(stored) ? kCompressedHeaderBytes : kRecordHeaderBytes;
}

/// The value or its zstd frame.
std::string_view body_of(std::string_view stored) {
  const std::size_t before = header_bytes_of(stored) + (has_head_checksum(stored) ? kHeadChecksumBytes : 0);
  return stored.substr(std::min(stored.size(), before));
}

std::uint64_t checksum_of(std::string_view key, std::string_view stored, std::string_view body) {
  std::uint64_t seed =
      XXH3_64bits_withSeed(stored.data(), kChecksumOffset, XXH3_64bits(key.data(), key.size()));
  if (is_compressed(stored)) seed += value_size(stored);
  return XXH3_64bits_withSeed(body.data(), body.size(), seed);
}

/// A record's share of full pages, if its neighbors have the same size.
std::size_t footprint_of(std::size_t key_bytes, std::size_t stored_bytes, std::size_t page_bytes) {
  const std::size_t usable = page_bytes - lmdb_layout::kPageHeaderBytes;
  const std::size_t node = sizeof(std::uint16_t) + lmdb_layout::kNodeHeaderBytes + key_bytes;
  if (node + stored_bytes <= usable / 2) return page_bytes / (usable / (node + stored_bytes));
  return node + (lmdb_layout::kPageHeaderBytes + stored_bytes + page_bytes - 1) / page_bytes * page_bytes;
}

std::size_t footprint_saved(std::size_t key_bytes, std::size_t plain_bytes, std::size_t stored_bytes,
                            std::size_t page_bytes) {
  const std::size_t plain = plain_footprint(key_bytes, plain_bytes, page_bytes);
  return plain - std::min(plain, footprint_of(key_bytes, stored_bytes, page_bytes));
}

Error damaged_record(std::string_view key, const char* what) {
  return {Errc::corrupt, "the record of a " + std::to_string(key.size()) + "-byte key is damaged: " + what};
}

std::uint64_t head_checksum_of(std::string_view key, std::string_view stored) {
  return XXH3_64bits_withSeed(stored.data(), header_bytes_of(stored),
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

std::size_t plain_footprint(std::size_t key_bytes, std::size_t value_bytes, std::size_t page_bytes) {
  return footprint_of(key_bytes, kRecordHeaderBytes + value_bytes, page_bytes);
}

std::size_t EncodedRecord::size() const {
  const std::size_t size =
      (plain_bytes != 0 ? kCompressedHeaderBytes : kRecordHeaderBytes) + view.value.size();
  const bool has_checksum = size > kMaxSmallRecordBytes && (with_head_checksum || plain_bytes != 0);
  return has_checksum ? size + kHeadChecksumBytes : size;
}

void EncodedRecord::fill(char* header) const {
  const std::string_view stored(header, size());
  std::memset(header, 0, kRecordHeaderBytes);
  header[0] = kRecordVersion;
  put_little_endian(header + 2, view.version.epoch.value);
  put_little_endian(header + 10, view.version.seq.value);
  put_little_endian(header + kExpiresOffset, view.expires_ms);
  if (plain_bytes != 0) {
    header[0] = kCompressedVersion;
    put_little_endian(header + kRecordHeaderBytes, static_cast<std::uint16_t>(plain_bytes - 1));
  } else if (stored.size() > kMaxSmallRecordBytes && with_head_checksum) {
    header[0] = kVersionWithHeadChecksum;
  } else if (stored.size() > kMaxSmallRecordBytes) {
    header[1] = static_cast<char>(head_check_of(view.key, stored));
  }
  put_little_endian(header + kChecksumOffset, checksum_of(view.key, stored, view.value));
  if (has_head_checksum(stored))
    put_little_endian(header + header_bytes_of(stored), head_checksum_of(view.key, stored));
  view.value.copy(header + stored.size() - view.value.size(), view.value.size());
}

std::size_t EncodedRecord::saved_bytes(std::size_t page_bytes) const {
  return plain_bytes == 0 ? 0 : footprint_saved(view.key.size(), plain_bytes, size(), page_bytes);
}

std::size_t saved_bytes(std::string_view key, std::string_view stored, std::size_t page_bytes) {
  return is_compressed(stored) ? footprint_saved(key.size(), value_size(stored), stored.size(), page_bytes)
                               : 0;
}

RecordHead head_in(std::string_view stored) {
  if (stored.size() < kRecordHeaderBytes) return {};
  return {position_at(stored, 2), get_little_endian<std::uint64_t>(stored, kExpiresOffset),
          value_size(stored)};
}

std::size_t value_size(std::string_view stored) {
  return is_compressed(stored) ? std::size_t{get_little_endian<std::uint16_t>(stored, kRecordHeaderBytes)} + 1
                               : body_of(stored).size();
}

bool has_head_checksum(std::string_view stored) {
  return stored.size() > kMaxSmallRecordBytes &&
         (stored[0] == kVersionWithHeadChecksum || stored[0] == kCompressedVersion);
}

RecordView record_in(std::string_view key, std::string_view stored) {
  static constexpr std::array<char, kMaxCompressedValueBytes> kBlank{};
  const RecordHead head = head_in(stored);
  return {key, head.version,
          is_compressed(stored) ? std::string_view(kBlank.data(), head.size) : body_of(stored),
          head.expires_ms};
}

bool passes_head_check(std::string_view key, std::string_view stored) {
  if (has_head_checksum(stored))
    return get_little_endian<std::uint64_t>(stored, header_bytes_of(stored)) == head_checksum_of(key, stored);
  return stored[0] == kRecordVersion && stored[1] != 0 &&
         static_cast<std::uint8_t>(stored[1]) == head_check_of(key, stored);
}

bool is_intact_record(std::string_view key, std::string_view stored) {
  if (stored.size() < kRecordHeaderBytes) return false;
  if (stored[0] != kRecordVersion &&
      !(has_head_checksum(stored) ? passes_head_check(key, stored) : is_compressed(stored)))
    return false;
  return get_little_endian<std::uint64_t>(stored, kChecksumOffset) ==
         checksum_of(key, stored, body_of(stored));
}

Result<RecordHead> verify_record(std::string_view key, std::string_view stored) {
  if (is_intact_record(key, stored)) return head_in(stored);
  if (stored.size() < kRecordHeaderBytes) return damaged_record(key, "too short");
  const bool is_known = stored[0] == kRecordVersion || has_head_checksum(stored) || is_compressed(stored);
  return damaged_record(key, is_known ? "wrong checksum" : "unknown version");
}

Result<RecordView> decode_record(std::string_view key, std::string_view stored,
                                 const lmdb::Dictionary* dictionary, std::string& buffer) {
  if (!is_intact_record(key, stored)) return verify_record(key, stored).error();
  RecordView record = record_in(key, stored);
  if (!is_compressed(stored)) return record;
  if (dictionary == nullptr) return damaged_record(key, "its compression dictionary is missing");
  buffer.resize(record.value.size());
  if (!dictionary->decompress(body_of(stored), buffer)) return damaged_record(key, "it does not decompress");
  record.value = buffer;
  return record;
}

std::string_view guess_value(std::string_view pages, const lmdb::Dictionary* dictionary,
                             std::string& buffer) {
  const std::string_view body = body_of(pages);
  // LMDB pads with zeros, but the value may end with some too.
  if (!is_compressed(pages))
    return body.substr(0, std::max(body.find_last_not_of('\0') + 1, body.size() / 2));
  buffer.resize(value_size(pages));
  if (dictionary == nullptr || !dictionary->decompress(lmdb::first_frame(body), buffer)) return {};
  return buffer;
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

std::string encode_dictionary(const lmdb::Dictionary& dictionary) { return sealed(dictionary.bytes()); }

std::optional<std::string_view> decode_dictionary(std::string_view stored) { return unsealed(stored); }

std::string encode_saved(std::uint64_t bytes) {
  std::string out;
  append_little_endian(out, bytes);
  return sealed(std::move(out));
}

std::optional<std::uint64_t> decode_saved(std::string_view stored) {
  const auto bytes = unsealed(stored);
  if (!bytes || bytes->size() != sizeof(std::uint64_t)) return std::nullopt;
  return get_little_endian<std::uint64_t>(*bytes);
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
