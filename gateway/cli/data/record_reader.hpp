// Records out of what `export` and other programs write: gateway/docs/cli.md lists the formats.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>

#include "messages/operation.hpp"
#include "messages/result.hpp"

namespace dkv::cli {

enum class Format { detect, json, csv, tsv, escaped_tsv, consul, etcd, msgpack };

/// Of a record in msgpack: [key: bin, value: bin, epoch: uint, seq: uint, ttl_ms: uint]. A content type,
/// if the record has one, follows as a str. A record with a TTL has that str even if it is empty, and then
/// ttl_from_ms: uint.
inline constexpr std::size_t kPackedFields = 5;
inline constexpr std::size_t kMostPackedFields = 7;

/// The only field of the record that ends a failed export: see export_failure.hpp.
inline constexpr const char* kFailureField = "error";
/// That record in msgpack, up to its message.
inline constexpr std::string_view kPackedFailureStart =
    "\x81\xA5"
    "error";

/// The only field of the JSON object that starts an undo file: see restore/undo_format.hpp.
inline constexpr const char* kUndoHeaderField = "distrikv_undo";
/// The field of its other lines that only `distrikv undo` reads.
inline constexpr const char* kUndoNoteField = "undo";

struct Record {
  std::string key;
  std::string value;
  Ttl ttl;
  std::string content_type;  // empty: none
  std::string place;         // "line 7, record 6", for whoever looks for a mistake
  bool is_repeat = false;    // an earlier record has the same key
  bool is_leased = false;    // in its source, so it is not to be stored
  bool is_exported = false;  // a store had this TTL, so it is no mistaken timestamp
  /// The Unix time from which the TTL runs. 0: from the import.
  std::uint64_t ttl_from_ms = 0;
  bool is_expired = false;  // so it is not to be stored

  /// The write that stores it, with views into this record.
  Operation put() const { return {OpCode::put, key, value, false, {}, 0, ttl, 0, content_type}; }
  /// How much of the TTL has run. A clock that is behind the exporter's does not lengthen it.
  std::uint64_t age_ms(std::uint64_t now_ms) const {
    return ttl.ms == 0 || ttl_from_ms == 0 || now_ms < ttl_from_ms ? 0 : now_ms - ttl_from_ms;
  }
};

/// Input that is refused or skipped by default, because a part of it would be lost or wrong.
struct Allowances {
  bool unknown_fields = false;
  bool partial_export = false;
  bool no_values = false;       // in an export of etcd
  bool leased_records = false;  // they are stored without their lease
};

struct Source {
  std::FILE* file = nullptr;
  Format format = Format::detect;
  std::string encoding;       // of text, as iconv calls it; empty: UTF-8. A byte-order mark overrides it
  bool only_missing = false;  // existing keys are skipped, so the first record of a key counts
  bool resumes_ttls = false;  // they run from the import, whatever the records say
  Allowances allows;
};

using TakeRecord = std::function<Result<void>(Record)>;

/// Calls `take` with each valid record, as it is read, until that fails. Warns on stderr about input that it
/// ignores or reinterprets. Errors: bad_request with the place of the mistake; what `take` returns.
Result<void> read_records(const Source& source, const TakeRecord& take);

/// If the source is a regular file, reads it like read_records() but without warnings, and returns to where
/// it began. Does nothing with a pipe, which can be read only once.
Result<void> check_records(const Source& source, const TakeRecord& take);

}  // namespace dkv::cli
