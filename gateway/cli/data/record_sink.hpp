// The readers of all import formats, and what they share: positions, warnings, validation and repeated keys.
#pragma once

#include <cstdint>
#include <memory_resource>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "gateway/cli/data/record_reader.hpp"
#include "gateway/cli/data/text_input.hpp"

namespace dkv::cli {

class RecordSink {
 public:
  /// How messages name a position.
  enum class Numbering { lines, records, both };

  /// A check neither warns nor looks for repeated keys.
  enum class Pass : std::uint8_t { check, store };

  /// `text` and `take` must outlive it.
  RecordSink(TextInput& text, const TakeRecord& take, const Source& source, Pass pass)
      : text_(text),
        take_(take),
        allows_(source.allows),
        resumes_ttls_(source.resumes_ttls),
        pass_(pass),
        kept_record_(source.only_missing ? "first" : "last") {}

  const Allowances& allows() const { return allows_; }
  void number_by(Numbering numbering) { numbering_ = numbering; }
  /// A record begins at the next character.
  void begin() { line_ = text_.line(); }
  /// Passes a record on. Errors: bad_request if no node would store it; what the callback returns.
  Result<void> take(Record record);
  /// Like take(), but passes the record on only with the next one that is taken. The caller bounds held().
  Result<void> hold(Record record);
  /// For the record that ends a failed export. Errors: bad_request, unless a partial export is allowed.
  Result<void> take_failure(std::string_view message);
  std::size_t held() const { return held_.size(); }
  /// How many records were taken or held.
  std::uint64_t count() const { return count_; }

  /// A bad_request that names the current position.
  Error error(const std::string& message);
  /// Prints each distinct message once, with the position where it first applies.
  void warn(const std::string& message);

 private:
  std::string place();
  Result<void> check_ttl(const Record& record) const;
  bool is_repeated(const std::string& key);
  bool has_seen(const std::string& key) const;

  TextInput& text_;
  const TakeRecord& take_;
  const Allowances allows_;
  const bool resumes_ttls_;
  const Pass pass_;
  std::string kept_record_;  // of a repeated key
  Numbering numbering_ = Numbering::lines;
  std::uint64_t line_ = 0;   // where the current record begins; 0 between records
  std::uint64_t count_ = 0;  // records taken
  std::vector<Record> held_;
  std::set<std::string> warnings_;
  std::pmr::monotonic_buffer_resource hash_memory_;
  std::pmr::unordered_set<std::size_t> key_hashes_{&hash_memory_};
  std::string last_key_;
  bool is_sorted_ = true;  // so far, which rules out repeats
  bool has_repeats_ = false;
};

// Each reader holds one record in memory at a time. Errors: bad_request; those of the sink.

/// Our own records, and the exports of Consul and etcd: any sequence of records, arrays of records, and
/// objects with such an array in "kvs". `format` is detect, json, consul or etcd.
Result<void> read_json_records(TextInput& text, Format format, RecordSink& sink);
/// CSV as in RFC 4180 with a comma, semicolon or tab, and TSV, which has no quoting but may have backslash
/// escapes. The first line names the columns. `format` is detect, csv, tsv or escaped_tsv.
Result<void> read_table_records(TextInput& text, Format format, RecordSink& sink);
/// What `export --format msgpack` writes. `input` must not be decoded.
Result<void> read_packed_records(TextInput& input, RecordSink& sink);

/// A name from the input, for a message: printable, in quotes, and cut if it is long.
std::string quoted_name(std::string_view name);

/// The value of a `ttl_ms` field. Data tools write whole numbers as 30000.0 or 3e4 too. Errors: bad_request.
Result<Ttl> parse_ttl_ms(std::string_view text);
/// Likewise, that of a `ttl_from_ms` field.
Result<std::uint64_t> parse_ttl_from_ms(std::string_view text);

}  // namespace dkv::cli
