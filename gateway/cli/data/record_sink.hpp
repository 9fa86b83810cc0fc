// What the readers of all import formats share: positions, warnings and the validation of records.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "gateway/cli/data/record_reader.hpp"
#include "gateway/cli/data/text_input.hpp"

namespace dkv::cli {

class RecordSink {
 public:
  /// How messages name a position.
  enum class Numbering { lines, records, both };

  /// Both arguments must outlive it.
  RecordSink(TextInput& text, const TakeRecord& take) : text_(text), take_(take) {}

  void number_by(Numbering numbering) { numbering_ = numbering; }
  /// A record begins at the next character.
  void begin() { line_ = text_.line(); }
  /// Passes a record on. Errors: bad_request if no node would store it; what the callback returns.
  Result<void> take(Record record);

  /// A bad_request that names the current position.
  Error error(const std::string& message);
  /// Prints each distinct message once, with the position where it first applies.
  void warn(const std::string& message);

 private:
  std::string place();

  TextInput& text_;
  const TakeRecord& take_;
  Numbering numbering_ = Numbering::lines;
  std::uint64_t line_ = 0;   // where the current record begins; 0 between records
  std::uint64_t count_ = 0;  // records taken
  std::set<std::string> warnings_;
};

/// The value of a `ttl_ms` field. Data tools write whole numbers as 30000.0 or 3e4 too. Errors: bad_request.
Result<Ttl> parse_ttl_ms(std::string_view text);

}  // namespace dkv::cli
