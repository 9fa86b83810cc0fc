#include "gateway/cli/data/record_reader.hpp"

#include <fmt/core.h>
#include <new>
#include <string_view>
#include <sys/stat.h>

#include "gateway/cli/data/foreign_formats.hpp"
#include "gateway/cli/data/record_sink.hpp"

namespace dkv::cli {

namespace {

/// Skips blank lines and indentation, but not the tabs before a table's header: they are its empty columns.
void skip_to_content(TextInput& text) {
  constexpr std::string_view kBlank = " \t\r\n";
  for (;;) {
    const std::string_view ahead = text.ahead();
    const std::size_t content = ahead.find_first_not_of(kBlank);
    const bool is_json = content != ahead.npos && (ahead[content] == '{' || ahead[content] == '[');
    if (content == ahead.npos || is_json) {
      text.skip_space();
      return;
    }
    const std::size_t blank = ahead.substr(0, content).find_last_not_of('\t') + 1;
    for (std::size_t i = 0; i < blank; ++i) text.sbumpc();
    if (!text.skip_mark()) return;
  }
}

Result<void> read_text_records(TextInput& text, Format format, RecordSink& sink) {
  skip_to_content(text);
  const int first = text.sgetc();
  if (first == TextInput::traits_type::eof()) return {};
  const bool is_table = format == Format::csv || format == Format::tsv || format == Format::escaped_tsv ||
                        (format == Format::detect && first != '{' && first != '[');
  if (!text.false_backslash().empty() && (!is_table || format == Format::escaped_tsv))
    return sink.error(
        fmt::format("this format has escapes, but the encoding reads a backslash as {}. Choose one that has "
                    "backslashes, such as --encoding CP932 for Shift JIS, or convert the input with iconv",
                    text.false_backslash()));
  return is_table ? read_table_records(text, format, sink) : read_json_records(text, format, sink);
}

Result<void> read_source(const Source& source, const TakeRecord& take, RecordSink::Pass pass) {
  TextInput text(source.file);
  RecordSink sink(text, take, source, pass);
  const auto foreign = describe_foreign_format(text.beginning());
  // A record in msgpack is an array of five to seven. No text begins like that.
  const bool looks_packed = text.beginning().find_first_of("\x95\x96\x97") == 0 ||
                            text.beginning().starts_with(kPackedFailureStart);
  const bool is_packed =
      source.format == Format::msgpack || (source.format == Format::detect && looks_packed);
  if (!is_packed) {
    if (auto decoded = text.decode(source.encoding); !decoded) return decoded;
  }
  Result<void> done;
  try {
    done = is_packed ? read_packed_records(text, sink) : read_text_records(text, source.format, sink);
  } catch (const std::bad_alloc&) {
    return sink.error("there is not enough memory for this record");
  }
  // A wrong encoding may yield valid characters, which only the format refuses.
  if (!done && done.error().code == Errc::bad_request && !text.other_encoding().empty())
    done = Error{Errc::bad_request,
                 fmt::format("{} (read as {}; see --encoding)", done.error().message, text.other_encoding())};
  // What the format then says about the end of the text is misleading.
  if (text.problem()) done = sink.error(text.problem()->message);
  // Only now, since a valid record may contain another format's signature.
  if (!done && sink.count() == 0 && foreign) return Error{Errc::bad_request, *foreign};
  return done;
}

}  // namespace

Result<void> read_records(const Source& source, const TakeRecord& take) {
  return read_source(source, take, RecordSink::Pass::store);
}

Result<void> check_records(const Source& source, const TakeRecord& take) {
  struct stat status {};
  const off_t start = ftello(source.file);
  if (start < 0 || fstat(fileno(source.file), &status) != 0 || !S_ISREG(status.st_mode)) return {};
  if (auto valid = read_source(source, take, RecordSink::Pass::check); !valid) return valid;
  if (fseeko(source.file, start, SEEK_SET) == 0) return {};
  return Error{Errc::bad_request, "cannot read the input a second time; pipe it through `cat`"};
}

}  // namespace dkv::cli
