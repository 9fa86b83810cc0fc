// Import of JSON.
#include <algorithm>
#include <istream>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "gateway/cli/data/etcd_values.hpp"
#include "gateway/cli/data/record_sink.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/limits.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// Converts the objects of one JSON document. Removes each field that it uses, and refuses the rest.
class JsonConverter {
 public:
  using Value = nlohmann::json;
  enum class Container { none, array, kvs };

  JsonConverter(Format format, RecordSink& sink, EtcdValues& etcd)
      : format_(format), sink_(sink), etcd_(etcd) {}

  static bool has_etcd_header(const Value& document) {
    return document.contains("header") && document["header"].contains("cluster_id");
  }

  /// `document` is the outermost value, as far as it has been read.
  Result<void> take(Value& object, Container container, const Value& document) {
    const auto format = format_ == Format::detect ? detect(object, container, document) : format_;
    if (!format) return sink_.error(format.error().message);
    if (records_++ > 0 && *format != previous_)
      return sink_.error("only some records appear to be base64; specify --format json, consul or etcd");
    previous_ = *format;
    const bool is_own = *format == Format::json && has_own_version(object);
    const bool is_leased = *format == Format::etcd     ? from_etcd(object)
                           : *format == Format::consul ? from_consul(object)
                                                       : is_own && from_own_output(object);
    auto record = convert(object);
    if (!record) return sink_.error(record.error().message);
    record->is_leased = is_leased && !sink_.allows().leased_records;
    record->is_exported = is_own;
    // A write always gets a new version.
    if (auto used = check_unused(object, {"version", "etag"}); !used && !record->is_leased) return used;
    if (*format == Format::etcd) return etcd_.take(std::move(*record));
    if (auto complete = etcd_.finish(); !complete) return complete;
    return sink_.take(std::move(*record));
  }

  /// `note` is a restore point or an undo note. The record's TTL runs from its time.
  static void take_time_of(const Value& note, Value& record) {
    if (note.contains("time_ms")) record.emplace("ttl_from_ms", note["time_ms"]);
  }

  /// Checks the object around "kvs".
  Result<void> finish(Value& document) {
    if (auto complete = etcd_.finish(); !complete) return complete;
    const Value count = remove(document, "count");
    const bool is_partial = remove(document, "more") == true || (count.is_number() && count > records_);
    if (is_partial && !sink_.allows().partial_export)
      return invalid("the etcd export is partial: etcd has more keys than its " + std::to_string(records_) +
                     ". Export them without --limit. To store only these, add --allow-partial");
    return check_unused(document, {"header", "kvs"});
  }

 private:
  using Names = std::initializer_list<std::string_view>;

  static Error invalid(std::string message) { return {Errc::bad_request, std::move(message)}; }
  static Error ambiguous(const std::string& origin) {
    return invalid("the input may come from " + origin + ", whose values are base64: --format " + origin +
                   " decodes them, --format json --ignore-unknown-fields stores them unchanged");
  }

  /// Null if the field is missing.
  static Value remove(Value& object, const char* name) {
    const auto field = object.find(name);
    if (field == object.end()) return nullptr;
    Value value = std::move(*field);
    object.erase(field);
    return value;
  }
  static void rename(Value& object, const char* from, const char* to) {
    if (object.contains(from) && !object.contains(to)) object[to] = remove(object, from);
  }

  /// Text does not show whether it is base64, so the whole shape of the record has to.
  Result<Format> detect(const Value& object, Container container, const Value& document) {
    const bool has_revisions = object.contains("create_revision") && object.contains("mod_revision");
    if (container != Container::none && (has_revisions || has_etcd_header(document))) return Format::etcd;
    if (has_revisions || container == Container::kvs) return ambiguous("etcd");
    if (object.contains("Key") && object.contains("Flags") && object.contains("ModifyIndex"))
      return Format::consul;
    if (!object.contains("flags")) return Format::json;
    const bool is_export = container == Container::array && object["flags"].is_number() &&
                           object.size() == 3 + object.count("namespace") + object.count("partition");
    if (!is_export) return ambiguous("consul");
    sink_.warn(
        "this is a Consul export: values are decoded from base64 (--format json --ignore-unknown-fields "
        "stores them unchanged)");
    return Format::consul;
  }

  /// `export`, `get`, `history`, `watch` and the HTTP API all print a record's version.
  static bool has_own_version(const Value& object) {
    const auto has_version = [&](const char* name) {
      if (!object.contains(name) || !object[name].is_string()) return false;
      std::string text = object[name];
      std::erase(text, '"');  // of an ETag
      return parse_position(text).has_value();
    };
    return has_version("version") || has_version("etag");
  }

  // These three return whether the record has a lease.

  /// Removes what those commands print beside a record.
  static bool from_own_output(Value& object) {
    const bool has_lease = !remove(object, "lease").is_null();
    const bool is_leased = remove(object, "leased") == true || has_lease;
    // A leased record has its lease's full TTL, and no deadline.
    if (const Value point = remove(object, "point"); !is_leased) take_time_of(point, object);
    for (const char* name : {"found", "event", "after", "place", "more"}) object.erase(name);
    return is_leased;
  }

  static bool from_etcd(Value& object) {
    rename(object, "key", "key_b64");
    rename(object, "value", "value_b64");
    object.emplace("value_b64", "");  // etcd omits an empty value
    object.erase("create_revision");
    object.erase("mod_revision");
    const Value lease = remove(object, "lease");
    return !lease.is_null() && lease != 0 && lease != "0";  // etcd's HTTP API writes numbers as strings
  }

  /// `consul kv export` writes the names in lower case, and Consul's HTTP API with capitals.
  static bool from_consul(Value& object) {
    rename(object, "Key", "key");
    rename(object, "Flags", "flags");
    rename(object, "Value", "value");
    rename(object, "value", "value_b64");
    if (object.contains("value_b64") && object["value_b64"].is_null()) object["value_b64"] = "";
    // An export omits sessions, but Consul's clients mark their locks and semaphores with these flags.
    constexpr std::uint64_t kLockFlags = 0x2ddccbc058a50c18;
    constexpr std::uint64_t kSemaphoreFlags = 0xe0f69a2baa414de0;
    const Value flags = object.value("flags", Value());
    const bool is_lock = flags == kLockFlags || flags == kSemaphoreFlags;
    if (flags == 0 || is_lock) object.erase("flags");
    for (const char* name : {"CreateIndex", "ModifyIndex", "LockIndex"}) object.erase(name);
    for (const char* name : {"namespace", "partition", "Namespace", "Partition"}) {
      if (object.value(name, Value()) == "default") object.erase(name);
    }
    const Value session = remove(object, "Session");
    return is_lock || (!session.is_null() && session != "");
  }

  static Result<Ttl> take_ttl(Value& object) {
    const Value ms = remove(object, "ttl_ms");
    const Value text = remove(object, "ttl");
    if (!ms.is_null() && !text.is_null()) return invalid("both 'ttl' and 'ttl_ms' are given");
    if (!ms.is_null()) return parse_ttl_ms(ms.is_string() ? ms.get<std::string>() : ms.dump());
    if (text.is_null() || text == "") return Ttl{};
    if (!text.is_string()) return invalid("'ttl' needs a unit, as in \"30s\"; 'ttl_ms' takes a number");
    return parse_ttl(text.get<std::string>());
  }

  static Result<Record> convert(Value& object) {
    if (const Value op = remove(object, "op"); !op.is_null() && op != "put")
      return invalid("'op' is not \"put\": use `distrikv batch` for other operations");
    auto key = take_bytes(object, "key");
    if (!key) return key.error();
    auto value = take_bytes(object, "value");
    if (!value) return value.error();
    if (!*key || !*value) return invalid("'key' or 'value' is missing");
    const auto ttl = take_ttl(object);
    if (!ttl) return ttl.error();
    const Value from = remove(object, "ttl_from_ms");
    const Value type = remove(object, "content_type");
    if (!type.is_null() && !type.is_string()) return invalid("'content_type' must be a string");
    Record record{
        std::move(**key), std::move(**value), *ttl, type.is_null() ? "" : type.get<std::string>(), {}};
    if (!from.is_null()) {
      DKV_TRY(record.ttl_from_ms,
              parse_ttl_from_ms(from.is_string() ? from.get<std::string>() : from.dump()));
    }
    return record;
  }

  Result<void> check_unused(const Value& object, Names expected) {
    for (const auto& field : object.items()) {
      if (std::find(expected.begin(), expected.end(), field.key()) != expected.end()) continue;
      const std::string name = "the field " + quoted_name(field.key());
      if (!sink_.allows().unknown_fields)
        return sink_.error(name +
                           " cannot be stored: a record has key, value and optionally ttl or ttl_ms, and "
                           "content_type. To drop other fields, add --ignore-unknown-fields");
      sink_.warn(name + " is ignored");
    }
    return {};
  }

  const Format format_;
  RecordSink& sink_;
  EtcdValues& etcd_;
  Format previous_ = Format::detect;
  std::uint64_t records_ = 0;
};

/// The text as the JSON library gets it. The library buffers tokens and white space without a limit, and
/// copies them several times for an error message. So this shortens white space to one character, and throws
/// std::length_error when a record is too long. Supports only sbumpc().
class BoundedJson final : public std::streambuf {
 public:
  explicit BoundedJson(TextInput& text) : text_(text) {}

  void begin_record() { bytes_ = escape_bytes_ = 0; }

 protected:
  int_type uflow() override {
    if (!is_in_string_ && text_.skip_space()) return ' ';
    const int_type next = text_.sbumpc();
    if (escape_left_ > 0) {
      escape_left_ = next == 'u' ? 4 : escape_left_ - 1;
      ++escape_bytes_;
    } else {
      if (next == '"') is_in_string_ = !is_in_string_;
      if (next == '\\') escape_left_ = 1;
      ++bytes_;
    }
    if (bytes_ > kMaxBytes || escape_bytes_ > kMaxEscapeBytes)
      throw std::length_error("the record is too large; a value can have 16 MiB at most");
    return next;
  }

 private:
  /// The largest value in base64, and room for other fields. An escape counts as one byte.
  static constexpr std::size_t kMaxBytes = kMaxValueBytes / 2 * 3;
  /// What follows the backslashes, if the largest key and value consist of \u0000.
  static constexpr std::size_t kMaxEscapeBytes = 5 * kMaxRequestBytes;

  TextInput& text_;
  std::size_t bytes_ = 0;
  std::size_t escape_bytes_ = 0;
  int escape_left_ = 0;
  bool is_in_string_ = false;
};

/// Finds the records in one JSON document. The library's own tree would hold all of them at once, and keep
/// only the last of two fields with the same name.
class JsonDocument final : public nlohmann::json::json_sax_t {
 public:
  JsonDocument(BoundedJson& text, Format format, RecordSink& sink, EtcdValues& etcd)
      : text_(text), converter_(format, sink, etcd), sink_(sink) {}

  const Result<void>& result() const { return result_; }
  bool is_undo_header() const { return is_undo_header_; }
  bool has_syntax_error() const { return has_syntax_error_; }
  bool is_open_array() const { return !levels_.empty() && levels_.front().container == Container::array; }

  bool null() override { return add(nullptr); }
  bool boolean(bool value) override { return add(value); }
  bool number_integer(std::int64_t value) override { return add(value); }
  bool number_unsigned(std::uint64_t value) override { return add(value); }
  bool number_float(double value, const std::string&) override { return add(value); }
  bool string(std::string& value) override { return add(std::move(value)); }
  bool binary(binary_t& value) override { return add(std::move(value)); }
  bool end_object() override { return close(); }
  bool end_array() override { return close(); }

  bool start_object(std::size_t) override {
    if (expects_record()) {
      sink_.begin();
      text_.begin_record();
      fields_ = 0;
    }
    return open(Value::object(), Container::none);
  }

  bool start_array(std::size_t) override {
    const bool is_kvs = levels_.size() == 1 && levels_[0].field == "kvs" && !has_key(levels_[0].value);
    if (!levels_.empty() && !is_kvs) return open(Value::array(), Container::none);
    sink_.number_by(RecordSink::Numbering::both);  // all records may be on one line
    return open(Value::array(), is_kvs ? Container::kvs : Container::array);
  }

  bool key(std::string& name) override {
    if (levels_.back().value.contains(name))
      return fail("the field " + quoted_name(name) + " is given twice");
    if (++fields_ > kMaxFields) return fail("the record has more than 100,000 fields");
    levels_.back().field = name;
    return true;
  }

  /// Leaves out the library's preface, and the text at fault, which may be long.
  bool parse_error(std::size_t, const std::string&, const nlohmann::json::exception& error) override {
    has_syntax_error_ = true;
    const std::string text = error.what();
    const std::size_t begins = text.find(" - ");
    if (begins == std::string::npos) return fail("invalid JSON");
    return fail("invalid JSON: " + text.substr(begins + 3, text.find("; last read") - begins - 3));
  }

 private:
  using Value = JsonConverter::Value;
  using Container = JsonConverter::Container;
  static constexpr std::size_t kMaxDepth = 1000;      // dump() recurses
  static constexpr std::size_t kMaxFields = 100'000;  // each takes far more memory than text

  /// An object or array that is not closed yet.
  struct Level {
    Value value;
    Container container;  // not none: its elements are records
    std::string field;    // whose value comes next
  };

  static bool has_key(const Value& object) { return object.contains("key") || object.contains("key_b64"); }
  bool expects_record() const { return levels_.empty() || levels_.back().container != Container::none; }

  bool fail(const std::string& message) {
    result_ = sink_.error(message);
    return false;
  }

  bool open(Value value, Container container) {
    if (levels_.size() == kMaxDepth) return fail("the JSON is nested too deeply");
    levels_.push_back({std::move(value), container, {}});
    return true;
  }

  bool close() {
    Level level = std::move(levels_.back());
    levels_.pop_back();
    return level.container == Container::array || add(std::move(level.value));
  }

  bool add(Value value) {
    if (!expects_record()) {
      // No field that is used holds an array, so elements are not kept.
      if (Level& level = levels_.back(); level.value.is_object()) level.value[level.field] = std::move(value);
      return true;
    }
    if (!value.is_object()) return fail("a record must be a JSON object");
    const bool has_kvs = value.contains("kvs") && value["kvs"].is_array();
    const bool has_undo_note = value.contains(kUndoNoteField) && value[kUndoNoteField].contains("check");
    if (has_undo_note && has_kvs && !has_key(value)) return true;
    if (has_undo_note) {
      JsonConverter::take_time_of(value[kUndoNoteField], value);
      value.erase(kUndoNoteField);
    }
    if (value.size() == 1 && value.value(kUndoHeaderField, Value()) == 1) {
      is_undo_header_ = true;
    } else if (value.size() == 1 && value.contains(kFailureField) &&
               value[kFailureField].contains("message")) {
      const Value& message = value[kFailureField]["message"];
      result_ = sink_.take_failure(message.is_string() ? message.get<std::string>() : message.dump());
    } else if (!levels_.empty()) {
      result_ = converter_.take(value, levels_.back().container, levels_.front().value);
    } else if (!has_key(value) && (has_kvs || JsonConverter::has_etcd_header(value))) {
      result_ = converter_.finish(value);
    } else {
      result_ = converter_.take(value, Container::none, value);
    }
    return result_.has_value();
  }

  BoundedJson& text_;
  JsonConverter converter_;
  RecordSink& sink_;
  std::vector<Level> levels_;
  std::size_t fields_ = 0;  // of the current record, at all levels
  Result<void> result_;
  bool is_undo_header_ = false;
  bool has_syntax_error_ = false;
};

/// Whether the text ends in this line, without a line break. Consumes the rest of the line.
bool ends_within_line(TextInput& text, std::uint64_t line) {
  while (text.line() == line) {
    if (text.sbumpc() == TextInput::traits_type::eof()) return true;
  }
  return false;
}

}  // namespace

Result<void> read_json_records(TextInput& text, Format format, RecordSink& sink) {
  BoundedJson bounded(text);
  std::istream in(&bounded);
  EtcdValues etcd(sink);
  bool is_undo_file = false;
  try {
    for (text.skip_space(); text.sgetc() != TextInput::traits_type::eof(); text.skip_space()) {
      bounded.begin_record();
      JsonDocument document(bounded, format, sink, etcd);
      const std::uint64_t line = text.line();
      if (nlohmann::json::sax_parse(in, &document, nlohmann::json::input_format_t::json, /*strict=*/false)) {
        is_undo_file = is_undo_file || document.is_undo_header();
        if (is_undo_file) text.allow_cut_character();
      } else if (is_undo_file && document.has_syntax_error() && ends_within_line(text, line)) {
        sink.warn(
            "the undo file's last record is incomplete, and is ignored. If the restore was interrupted "
            "there, it had not replaced that record");
      } else if (document.has_syntax_error() && document.is_open_array() &&
                 text.sgetc() == TextInput::traits_type::eof()) {
        return Error{Errc::bad_request, document.result().error().message +
                                            "; the program that wrote the input may have failed"};
      } else {
        return document.result();
      }
    }
  } catch (const std::length_error& error) {
    return sink.error(error.what());
  }
  return etcd.finish();
}

}  // namespace dkv::cli
