#include "gateway/cli/data/record_reader.hpp"

#include <istream>
#include <nlohmann/json.hpp>

#include "gateway/cli/data/json_records.hpp"
#include "gateway/cli/data/table_records.hpp"

namespace dkv::cli {

namespace {

constexpr int kEndOfInput = std::istream::traits_type::eof();

Result<void> read_packed_records(TextInput& text, RecordSink& sink) {
  sink.number_by(RecordSink::Numbering::records);
  std::istream in(&text);
  while (in.peek() != kEndOfInput) {
    const auto fields = nlohmann::json::from_msgpack(in, false, false);
    const bool is_typed =
        fields.is_array() && fields.size() == kPackedFields + 1 && fields.back().is_string();
    const bool is_record = fields.is_array() && (fields.size() == kPackedFields || is_typed) &&
                           fields[0].is_binary() && fields[1].is_binary() && fields[4].is_number_unsigned();
    if (!is_record) return sink.error("invalid record; expected the output of `export --format msgpack`");
    Record record;
    record.key.assign(fields[0].get_binary().begin(), fields[0].get_binary().end());
    record.value.assign(fields[1].get_binary().begin(), fields[1].get_binary().end());
    if (const auto ms = fields[4].get<std::uint64_t>(); ms != 0) record.ttl = {Ttl::Kind::limited, ms};
    if (is_typed) record.content_type = fields.back().get<std::string>();
    if (auto taken = sink.take(std::move(record)); !taken) return taken;
  }
  return {};
}

Result<void> read_text_records(TextInput& text, Format format, RecordSink& sink) {
  std::istream in(&text);
  const int first = (in >> std::ws).peek();
  if (first == kEndOfInput) return {};
  const bool is_table = format == Format::csv || format == Format::tsv ||
                        (format == Format::detect && first != '{' && first != '[');
  return is_table ? read_table_records(text, format, sink) : read_json_records(in, format, sink);
}

}  // namespace

Result<void> read_records(const Source& source, const TakeRecord& take) {
  TextInput text(source.file);
  RecordSink sink(text, take);
  // A record in msgpack is an array of five or six. No text begins like that.
  const bool looks_packed = text.beginning().starts_with('\x95') || text.beginning().starts_with('\x96');
  const bool is_packed =
      source.format == Format::msgpack || (source.format == Format::detect && looks_packed);
  if (!is_packed) {
    if (auto decoded = text.decode(source.encoding); !decoded) return decoded;
  }
  auto done = is_packed ? read_packed_records(text, sink) : read_text_records(text, source.format, sink);
  // What the format then says about the end of the text is misleading.
  if (text.problem()) return sink.error(text.problem()->message);
  return done;
}

}  // namespace dkv::cli
