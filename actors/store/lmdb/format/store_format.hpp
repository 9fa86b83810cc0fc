// What the LMDB store puts into its named databases, as bytes; all little-endian but where it says otherwise.
//
//   records  := key -> version u8 = 1, head check u8, epoch u64, seq u64, expires_at u64 (ms, 0 never),
//               XXH3-64 u64 of the key, all before it and the value; value
//            |  key -> version u8 = 2, 0 u8, the next four as above, head checksum u64, value:
//               a large record, with topology format 7
//            |  key -> version u8 = 3, 0 u8, the next four as above, head checksum u64 if the record is
//               large, zstd frame with its checksum: a compressed value, with topology format 9. The
//               header has one more field at its end, the plain size less one u16. The XXH3-64 covers the
//               key, the rest of the header and the frame
//   head checksum := XXH3-64 of the key, all before it and the record's size
//   head check := CRC-8 of the key, the next three fields and the record's size u32, so that they can be
//               trusted without reading a large value. 0: none, as in small records and those of older
//               releases
//   expiry   := expires_at u64, big-endian, key -> nothing: of each record that has one
//   meta     := "format" -> "2"
//               "shard" -> its number as text
//               "applied" -> position, seal
//               "reached" -> position, seal: a checkpoint that was cut short wrote events up to there
//               "import" -> begun u8, ended u8, until position, records u64, bytes u64, next key, seal:
//               only while a copy is being taken
//               "dictionary" -> zstd dictionary, seal: of all compressed values. Only the blank one is
//               ever replaced
//               "saved" -> u64, seal: the sum of saved_bytes() over all records
//   dictionary := a file of its own, with the same bytes as that entry
//   scrub    := a file of its own: completed_at u64 (ms), where to resume, seal
//   position := epoch u64, seq u64
//   seal     := XXH3-64 u64 of all before it
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/runtime/import.hpp"
#include "actors/store/lmdb/compression/dictionary.hpp"
#include "actors/store/store.hpp"

namespace dkv {

inline constexpr std::string_view kStoreFormat = "2";
inline constexpr std::size_t kRecordHeaderBytes = 34;
/// A stored record up to this size fits into one page, so its checksum is cheap to verify.
inline constexpr std::size_t kMaxSmallRecordBytes = 4080;
inline constexpr std::size_t kMaxCompressedValueBytes = std::size_t{64} << 10;

/// A record as it will be stored.
struct EncodedRecord {
  RecordView view;
  bool with_head_checksum = false;  // if it is large. A compressed record always has one then
  std::size_t plain_bytes = 0;      // not 0: the view's value is a zstd frame

  /// How many bytes fill() writes.
  std::size_t size() const;
  /// Writes the header, and then the value.
  void fill(char* header) const;
  /// See the function of that name below.
  std::size_t saved_bytes(std::size_t page_bytes) const;
};

/// Of a stored record, unchecked; nothing of one that is too short for a header.
RecordHead head_in(std::string_view stored);
/// As clients see it.
std::size_t value_size(std::string_view stored);
/// What a record with a plain value takes of a compacted file.
std::size_t plain_footprint(std::size_t key_bytes, std::size_t value_bytes, std::size_t page_bytes);
/// How much less of a compacted file the record takes than with a plain value.
std::size_t saved_bytes(std::string_view key, std::string_view stored, std::size_t page_bytes);
bool has_head_checksum(std::string_view stored);
/// Views into `key` and `stored`, unchecked. Of a compressed value, only the size is true.
RecordView record_in(std::string_view key, std::string_view stored);
/// Whether the key and header of a stored record are intact, judged without its value. False if it has
/// neither a head checksum nor a head check. Requires a whole header.
bool passes_head_check(std::string_view key, std::string_view stored);
/// Whether verify_record() would succeed.
bool is_intact_record(std::string_view key, std::string_view stored);
/// Errors: corrupt.
Result<RecordHead> verify_record(std::string_view key, std::string_view stored);
/// Views into `key` and `stored`. A compressed value replaces the contents of `buffer`, and needs its file's
/// dictionary. Errors: corrupt.
Result<RecordView> decode_record(std::string_view key, std::string_view stored,
                                 const lmdb::Dictionary* dictionary, std::string& buffer);
/// For estimates only: about the value of the record that fills `pages` up to some padding. Without its key
/// and size it cannot be verified. Empty if it does not decompress.
std::string_view guess_value(std::string_view pages, const lmdb::Dictionary* dictionary, std::string& buffer);

/// A key of "expiry".
std::string encode_expiry(std::uint64_t at_ms, std::string_view key);
/// Writes its first kExpiryBytes.
void fill_expiry(char* bytes, std::uint64_t at_ms);
/// Its time; the record's key is behind it. Nothing when it is too short.
std::optional<std::uint64_t> expiry_in(std::string_view stored);
inline constexpr std::size_t kExpiryBytes = 8;

std::string encode_position(Position position);
/// Nothing when it is damaged.
std::optional<Position> decode_position(std::string_view bytes);

std::string encode_import(const Import& import);
/// Nothing when it is damaged.
std::optional<Import> decode_import(std::string_view bytes);

inline constexpr std::string_view kDictionaryEntry = "dictionary";
std::string encode_dictionary(const lmdb::Dictionary& dictionary);
/// The bytes for Dictionary::load(). Nothing when it is damaged.
std::optional<std::string_view> decode_dictionary(std::string_view stored);

inline constexpr std::string_view kSavedEntry = "saved";
std::string encode_saved(std::uint64_t bytes);
/// Nothing when it is damaged.
std::optional<std::uint64_t> decode_saved(std::string_view stored);

std::string encode_scrub_progress(const ScrubProgress& progress);
/// Nothing when it is damaged.
std::optional<ScrubProgress> decode_scrub_progress(std::string_view stored);

}  // namespace dkv
