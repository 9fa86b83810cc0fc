#include "gateway/http/kv/batch.hpp"

#include <algorithm>
#include <deque>

#include "gateway/escaping.hpp"
#include "gateway/http/json.hpp"
#include "gateway/http/kv/conditions.hpp"
#include "gateway/http/kv/json_check.hpp"
#include "gateway/http/kv/scan.hpp"
#include "gateway/http/kv/value_writer.hpp"
#include "gateway/http/server/target.hpp"
#include "gateway/json_bytes.hpp"
#include "gateway/lease_text.hpp"
#include "messages/limits.hpp"

namespace dkv::http {

namespace {

// Read into a tree, whose keys are found in no time; written in the order that people read.
using Tree = nlohmann::json;
using Json = nlohmann::ordered_json;

Error bad(std::string message) { return {Errc::bad_request, std::move(message)}; }

/// The depth is that of the body, its operations, and one of them.
constexpr JsonLimits kBatchJsonLimits{.depth = 3, .elements = 16 * kMaxOperations};
/// An error quotes this much of an unknown field's name.
constexpr std::size_t kQuotedFieldBytes = 40;

/// Takes the field out of the object; nothing when it is not there.
std::optional<Tree> take(Tree& object, const char* name) {
  const auto at = object.find(name);
  if (at == object.end()) return std::nullopt;
  Tree field = std::move(*at);
  object.erase(at);
  return field;
}

Result<std::optional<std::string>> take_string(Tree& object, const char* name) {
  auto field = take(object, name);
  if (!field) return std::optional<std::string>();
  if (!field->is_string()) return bad(std::string("'") + name + "' must be a string");
  return std::optional(std::move(field->get_ref<std::string&>()));
}

Result<std::int64_t> take_integer(Tree& object, const char* name, std::int64_t absent) {
  const auto field = take(object, name);
  if (!field) return absent;
  if (!field->is_number_integer() || (field->is_number_unsigned() && field->get<std::uint64_t>() > INT64_MAX))
    return bad(std::string("'") + name + "' must be a signed 64-bit integer");
  return field->get<std::int64_t>();
}

/// What was meant by a field that nobody has taken is not known, so nothing is done.
Result<void> expect_empty(const Tree& object) {
  if (object.empty()) return {};
  return bad("unexpected field '" + escape_controls(object.begin().key().substr(0, kQuotedFieldBytes)) + "'");
}

class Reader {
 public:
  Result<Operation> operation(Tree& json) {
    if (!json.is_object()) return bad("expected a JSON object");
    const auto name = take_string(json, "op");
    if (!name) return name.error();
    const auto code = code_of(name->value_or(""));
    if (!code) return code.error();
    Operation operation;
    operation.code = *code;
    const OperationKind kind = kind_of(*code);
    if (auto taken = take_key(json, operation); !taken) return taken.error();
    operation.tells_type = *code == OpCode::get && !operation.is_prefix;  // items always have their types
    if (kind.takes_value) {
      auto value = take_bytes(json, "value");
      if (!value) return value.error();
      if (!*value) return bad("'value' is missing");
      operation.value = keep(std::move(**value));
    }
    if (operation.code == OpCode::put) {
      operation.report_created = true;
      auto type = take_string(json, "content_type");
      if (!type) return type.error();
      if (*type) operation.content_type = keep(std::move(**type));
    }
    if (kind.takes_amount) {
      if (auto taken = take_amount(json, operation); !taken) return taken.error();
    }
    if (operation.code != OpCode::get) {
      if (auto taken = take_condition(json, operation); !taken) return taken.error();
    }
    if (kind.takes_ttl) {
      if (auto taken = take_lifetime(json, operation); !taken) return taken.error();
    }
    if (auto rest = expect_empty(json); !rest) return rest.error();
    return operation;
  }

  std::shared_ptr<const void> owner() const { return kept_; }

 private:
  static Result<OpCode> code_of(std::string_view name) {
    for (const OpCode code : all_operations()) {
      if (kind_of(code).name == name) return code;
    }
    std::string names;
    for (const OpCode code : all_operations())
      names += (names.empty() ? "" : ", ") + std::string(kind_of(code).name);
    return bad("'op' must be one of " + names);
  }

  Result<void> take_key(Tree& json, Operation& operation) {
    auto key = take_bytes(json, "key");
    if (!key) return key.error();
    auto prefix = take_bytes(json, "prefix");
    if (!prefix) return prefix.error();
    operation.is_prefix = prefix->has_value();
    if (*key && *prefix) return bad("give only one of 'key' and 'prefix'");
    if (!*key && !*prefix) return bad("'key' is missing");
    if (*prefix && writes(operation)) return bad("only get and check take a 'prefix'");
    operation.key = keep(std::move(*key ? **key : **prefix));
    return {};
  }

  static Result<void> take_amount(Tree& json, Operation& operation) {
    operation.amount = 1;
    for (const auto& [name, target] : {std::pair{"by", &operation.amount},
                                       {"min", &operation.bounds.min},
                                       {"max", &operation.bounds.max}}) {
      const auto number = take_integer(json, name, *target);
      if (!number) return number.error();
      *target = *number;
    }
    return {};
  }

  static Result<void> take_lifetime(Tree& json, Operation& operation) {
    const auto text = take_string(json, "ttl");
    if (!text) return text.error();
    const auto id = take_string(json, "lease");
    if (!id) return id.error();
    if (*id) {
      if (operation.code == OpCode::increment) return bad("only put and touch take a 'lease'");
      if (*text) return bad("give only one of 'ttl' and 'lease'");
      const auto lease = read_lease_id(**id);
      if (!lease) return lease.error();
      operation.attach(*lease);
      return {};
    }
    if (kind_of(operation.code).needs_ttl && !*text) return bad("'ttl' is missing");
    const auto ttl = *text ? parse_ttl(**text) : Result<Ttl>(Ttl{});
    if (!ttl) return ttl.error();
    operation.ttl = *ttl;
    return {};
  }

  Result<void> take_condition(Tree& json, Operation& operation) {
    const auto if_match = take_string(json, "if_match");
    if (!if_match) return if_match.error();
    const auto if_none_match = take_string(json, "if_none_match");
    if (!if_none_match) return if_none_match.error();
    auto if_value = take_bytes(json, "if_value");
    if (!if_value) return if_value.error();
    const int given = (*if_match ? 1 : 0) + (*if_none_match ? 1 : 0) + (*if_value ? 1 : 0);
    if (given > 1) return bad("give only one of 'if_match', 'if_none_match' and 'if_value'");
    Fields fields;
    // A JSON string needs no further quotes, and the command line prints versions without them.
    const auto version = *if_match ? parse_position(**if_match) : std::nullopt;
    if (*if_match && !version) fields.if_match = **if_match;
    if (*if_none_match) fields.if_none_match = **if_none_match;
    const auto condition = write_condition(fields);
    if (!condition) return condition.error();
    operation.condition = version ? Condition{Condition::Kind::version, *version} : *condition;
    if (*if_value) operation.condition = {Condition::Kind::value, {}, keep(std::move(**if_value))};
    if (operation.is_prefix && operation.condition.kind != Condition::Kind::version)
      return bad("a check of a prefix needs 'if_match', with the ETag that a get of the prefix returned");
    if (operation.code == OpCode::check && given == 0)
      return bad("a check needs a condition: 'if_match', 'if_none_match' or 'if_value'");
    return {};
  }

  std::string_view keep(std::string bytes) { return kept_->emplace_back(std::move(bytes)); }

  std::shared_ptr<std::deque<std::string>> kept_ = std::make_shared<std::deque<std::string>>();
};

Result<void> read_modes(Tree& json, rpc::Request& request) {
  const auto read = take_string(json, "read");
  if (!read) return read.error();
  const auto read_mode = parse_read_mode(*read ? &**read : nullptr);
  if (!read_mode) return read_mode.error();
  request.read = *read_mode;
  const auto ack = take_string(json, "ack");
  if (!ack) return ack.error();
  const auto ack_mode = parse_ack_mode(*ack ? &**ack : nullptr);
  if (!ack_mode) return ack_mode.error();
  request.ack = *ack_mode;
  if (const auto atomic = take(json, "atomic")) {
    if (!atomic->is_boolean()) return bad("'atomic' must be true or false");
    request.atomic = atomic->get<bool>();
  }
  return {};
}

Json result_json(const Operation& operation, const OperationResult& result, ValueWriter& values) {
  Json json;
  const bool is_creation = operation.code == OpCode::put && result.created;
  json["status"] = is_creation ? 201 : http_status(result.code);
  // The ETag of an empty prefix is zero.
  const bool has_etag = operation.is_prefix ? result.code == Errc::ok : result.version != Position{};
  if (has_etag && result.code != Errc::not_found) json["etag"] = etag(result.version);
  if (result.code != Errc::ok) {
    json["error"] = {{"code", name_of(result.code)}, {"message", result.message}};
  } else if (operation.is_prefix && operation.code == OpCode::get) {
    const auto items = rpc::decode_items(result.value);
    if (!items) {
      return {{"status", http_status(Errc::internal)},
              {"error", {{"code", name_of(Errc::internal)}, {"message", items.error().message}}}};
    }
    json["items"] = items_json(*items, false, values);
  } else if (kind_of(operation.code).answers_value) {
    values.set(json, result.value);
    if (result.ttl_ms != 0) json["ttl_ms"] = result.ttl_ms;
    if (!result.lease().empty()) json["lease"] = result.lease();
    if (result.content_type) json["content_type"] = *result.content_type;
  }
  return json;
}

}  // namespace

Result<rpc::Request> read_batch(std::string_view body) {
  const JsonVerdict verdict = check_json(body, kBatchJsonLimits);
  if (verdict == JsonVerdict::too_complex)
    return bad("the JSON is nested too deeply, or has too many elements for a batch of 4,096 operations");
  if (const auto name = verdict == JsonVerdict::valid ? repeated_field(body) : std::nullopt)
    return bad("the field '" + escape_controls(name->substr(0, kQuotedFieldBytes)) + "' is given twice");
  Tree json = verdict == JsonVerdict::valid ? Tree::parse(body, nullptr, false) : Tree();
  if (!json.is_object()) return bad("the body must be a JSON object: {\"operations\": [...]}");
  auto operations = take(json, "operations");
  if (!operations || !operations->is_array() || operations->empty())
    return bad("'operations' must be a non-empty array");
  if (operations->size() > kMaxOperations)
    return bad("there are more than " + std::to_string(kMaxOperations) + " operations");
  rpc::Request request;
  if (auto modes = read_modes(json, request); !modes) return modes.error();
  if (auto rest = expect_empty(json); !rest) return rest.error();
  Reader reader;
  request.operations.reserve(operations->size());
  for (std::size_t i = 0; i < operations->size(); ++i) {
    auto operation = reader.operation((*operations)[i]);
    if (operation && operation->is_prefix && !request.atomic)
      operation = bad("'prefix' needs an atomic batch; set 'atomic' to true, or use a scan");
    if (!operation) return bad("operation " + std::to_string(i) + ": " + operation.error().message);
    request.operations.push_back(*operation);
  }
  request.owner = reader.owner();
  return request;
}

void set_once(rpc::Request& request, OnceId id) {
  if (!id) return;
  request.client_id = id.client_id;
  if (request.atomic) request.number = id.number;
  for (std::size_t i = 0; i < request.operations.size() && !request.atomic; ++i)
    request.operations[i].number = id.number + i;
}

std::size_t most_result_bytes(const std::vector<Operation>& operations, std::size_t most_value_bytes) {
  constexpr std::size_t kWithoutValue = 512;  // an ETag, and a content type or an error's message
  const bool finds_values = std::any_of(operations.begin(), operations.end(), [](const Operation& one) {
    const OperationKind kind = kind_of(one.code);
    return kind.answers_value && !kind.takes_amount;  // a counter is short
  });
  return operations.size() * kWithoutValue + (finds_values ? most_value_bytes : 0);
}

std::string batch_json(const std::vector<Operation>& operations, std::span<const OperationResult> results) {
  Json json;
  json["done"] = std::all_of(results.begin(), results.end(),
                             [](const OperationResult& result) { return is_answer(result.code); });
  Json& all = json["results"] = Json::array();
  ValueWriter values;
  for (std::size_t i = 0; i < results.size(); ++i)
    all.push_back(result_json(operations[i], results[i], values));
  std::string text = json.dump(-1, ' ', false, Json::error_handler_t::replace);
  text += '\n';
  return text;
}

}  // namespace dkv::http
