#include "gateway/cli/restore/undo_format.hpp"

#include <charconv>
#include <initializer_list>
#include <utility>
#include <xxhash.h>

#include "gateway/cli/console.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/cli/data/record_reader.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv::cli {

namespace {

constexpr int kUndoHexBase = 16;
/// Enough for any 64-bit number in hexadecimal.
constexpr std::size_t kUndoDigits = 16;

/// A string, because many JSON tools round numbers of 64 bits.
std::string padded_digits(std::uint64_t number, int base = kUndoHexBase) {
  std::string text(kUndoDigits, '0');
  const char* const end = std::to_chars(text.data(), text.data() + text.size(), number, base).ptr;
  const auto size = static_cast<std::size_t>(end - text.data());
  return text.substr(size) + text.substr(0, size);
}

/// Other text gives some number, which then fails the line's check.
std::uint64_t number_in_digits(const nlohmann::json& field, int base = kUndoHexBase) {
  const auto& text = field.get_ref<const std::string&>();
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number, base);
  return number;
}

std::uint64_t hash_of_fields(std::initializer_list<std::string_view> texts,
                             std::initializer_list<std::uint64_t> numbers, std::uint64_t hash = 0) {
  for (const std::string_view text : texts) hash = XXH3_64bits_withSeed(text.data(), text.size(), hash);
  std::string bytes;
  for (const std::uint64_t number : numbers) append_big_endian(bytes, number, sizeof number);
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), hash);
}

std::uint64_t undo_check_of(const UndoOrigin& origin) {
  const Lineage& lineage = origin.lineage;
  std::uint64_t hash = hash_of_fields({origin.cluster}, {lineage.id, lineage.site, origin.entries});
  for (const Keeper& keeper : lineage.keepers) hash = hash_of_fields({}, {keeper.incarnation}, hash);
  return hash;
}

std::uint64_t undo_check_of(const UndoEntry& entry) {
  const auto& [before, note] = entry;
  return hash_of_fields({before.key, before.value, before.content_type},
                        {note.replaced.epoch.value, note.replaced.seq.value, before.ttl_ms, note.time_ms,
                         note.wrote ? 1U : 0U, note.wrote.value_or(0), note.wrote_ttl_ms});
}

/// Empty if the field is missing or invalid.
std::string bytes_in_field(nlohmann::json& object, const std::string& name) {
  auto bytes = take_bytes(object, name);
  return bytes && *bytes ? std::move(**bytes) : std::string();
}

/// `decode` gets the line's object, and may throw the JSON library's exceptions.
template <class Value, class Decode>
Result<Value> parse_undo_line(std::string_view line, const Decode& decode) {
  auto fields = line.starts_with('{') ? nlohmann::json::parse(line, nullptr, /*allow_exceptions=*/false)
                                      : nlohmann::json();
  if (!fields.is_object()) return Error{Errc::bad_request, "it is not a complete JSON object"};
  if (!fields.contains(kUndoNoteField) && fields.contains("version"))
    return Error{Errc::wrong_version, "it lacks the field \"undo\""};
  try {
    Value value = decode(fields);
    if (number_in_digits(fields.at(kUndoNoteField).at("check")) == undo_check_of(value)) return value;
    return Error{Errc::bad_request, "it does not match its checksum"};
  } catch (const nlohmann::json::exception&) {
    return Error{Errc::bad_request, "a field is missing or has the wrong type"};
  }
}

}  // namespace

std::uint64_t digest_of_write(std::string_view value, std::string_view content_type) {
  return hash_of_fields({value, content_type}, {});
}

std::string undo_file_start(const UndoOrigin& origin) {
  Json keepers = Json::array();
  for (const Keeper& keeper : origin.lineage.keepers) keepers.push_back(padded_digits(keeper.incarnation));
  const Json fields{{"cluster", origin.cluster},
                    {"id", padded_digits(origin.lineage.id)},
                    {"site", padded_digits(origin.lineage.site)},
                    {"keepers", keepers},
                    {"entries", padded_digits(origin.entries, 10)},
                    {"check", padded_digits(undo_check_of(origin))}};
  return Json{{kUndoHeaderField, 1}}.dump() + '\n' +
         Json{{"kvs", Json::array()}, {kUndoNoteField, fields}}.dump() + '\n';
}

void append_undo_entry(std::string& out, const UndoEntry& entry) {
  const UndoNote& note = entry.note;
  if (note.replaced == Position{}) {
    append_json_bytes(out.append(R"({"kvs":[],"undo":{)"), "key", entry.before.key);
    out += ',';
  } else {
    append_json_line(out, entry.before, /*keys_only=*/false);
    out.resize(out.rfind('}'));
    out.append(R"(,"undo":{)");
  }
  out.append(R"("time_ms":)").append(std::to_string(note.time_ms));
  if (note.wrote) out.append(R"(,"wrote":")").append(padded_digits(*note.wrote)) += '"';
  if (note.wrote_ttl_ms != 0) out.append(R"(,"wrote_ttl_ms":)").append(std::to_string(note.wrote_ttl_ms));
  out.append(R"(,"check":")").append(padded_digits(undo_check_of(entry))).append("\"}}\n");
}

std::string undo_file_id(const UndoEntry& first) { return padded_digits(undo_check_of(first)); }

bool is_undo_header(std::string_view line) {
  constexpr std::size_t kLongestHeader = 100;
  return line.size() < kLongestHeader && nlohmann::json::parse(line, nullptr, /*allow_exceptions=*/false) ==
                                             nlohmann::json{{kUndoHeaderField, 1}};
}

Result<UndoOrigin> parse_undo_origin(std::string_view line) {
  return parse_undo_line<UndoOrigin>(line, [](const nlohmann::json& object) {
    const nlohmann::json& fields = object.at(kUndoNoteField);
    UndoOrigin origin{fields.at("cluster").get<std::string>()};
    origin.lineage.id = number_in_digits(fields.at("id"));
    origin.lineage.site = number_in_digits(fields.at("site"));
    for (const auto& keeper : fields.at("keepers"))
      origin.lineage.keepers.push_back({{}, number_in_digits(keeper)});
    origin.entries = number_in_digits(fields.at("entries"), 10);
    return origin;
  });
}

Result<UndoEntry> parse_undo_entry(std::string_view line) {
  return parse_undo_line<UndoEntry>(line, [](nlohmann::json& object) {
    nlohmann::json& fields = object.at(kUndoNoteField);
    UndoEntry entry;
    auto& [before, note] = entry;
    fields.at("time_ms").get_to(note.time_ms);
    if (fields.contains("wrote")) note.wrote = number_in_digits(fields.at("wrote"));
    note.wrote_ttl_ms = fields.value("wrote_ttl_ms", std::uint64_t{0});
    before.key = bytes_in_field(object.contains("kvs") ? fields : object, "key");
    before.value = bytes_in_field(object, "value");
    before.content_type = bytes_in_field(object, "content_type");
    before.ttl_ms = object.value("ttl_ms", std::uint64_t{0});
    note.replaced = before.version = parse_position(object.value("version", "")).value_or(Position{});
    return entry;
  });
}

}  // namespace dkv::cli
