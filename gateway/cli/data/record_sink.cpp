#include "gateway/cli/data/record_sink.hpp"

#include <charconv>
#include <cmath>

#include "messages/limits.hpp"

namespace dkv::cli {

Result<void> RecordSink::take(Record record) {
  if (auto valid = check(record.put(), kMaxValueBytes); !valid) return error(valid.error().message);
  record.place = place();
  ++count_;
  line_ = 0;
  return take_(std::move(record));
}

Error RecordSink::error(const std::string& message) { return {Errc::bad_request, place() + ": " + message}; }

void RecordSink::warn(const std::string& message) {
  constexpr std::size_t kMaxWarnings = 100;  // every record may have another unknown field
  if (warnings_.size() == kMaxWarnings || !warnings_.insert(message).second) return;
  std::fprintf(stderr, "distrikv: warning: %s: %s\n", place().c_str(), message.c_str());
  if (warnings_.size() == kMaxWarnings) std::fputs("distrikv: further warnings are not shown\n", stderr);
}

std::string RecordSink::place() {
  std::string record = "record " + std::to_string(count_ + 1);
  if (numbering_ == Numbering::records) return record;
  const std::string line = "line " + std::to_string(line_ == 0 ? text_.line() : line_);
  return numbering_ == Numbering::both ? line + ", " + record : line;
}

Result<Ttl> parse_ttl_ms(std::string_view text) {
  double ms = 0;
  const char* const end = text.data() + text.size();
  const auto [at, failure] = std::from_chars(text.data(), end, ms);
  if (failure != std::errc() || at != end || ms != std::floor(ms) || ms < 1 ||
      ms > static_cast<double>(kMaxTtlMs))
    return Error{Errc::bad_request,
                 "'ttl_ms' must be a whole number of milliseconds, from 1 ms to 100 years"};
  if (text.ends_with(".000") && ms < 1000)
    return Error{Errc::bad_request, "'ttl_ms' is ambiguous: the point in " + std::string(text) +
                                        " may separate thousands; write only digits"};
  return Ttl{Ttl::Kind::limited, static_cast<std::uint64_t>(ms)};
}

}  // namespace dkv::cli
