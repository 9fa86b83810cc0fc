#include "gateway/common/json/batch.hpp"

#include <algorithm>

#include "gateway/common/json/batch_jobs.hpp"
#include "gateway/common/json/json.hpp"
#include "gateway/common/json/json_fields.hpp"
#include "gateway/common/json/json_writer.hpp"
#include "gateway/common/json/scan_page.hpp"
#include "gateway/common/json/value_writer.hpp"
#include "gateway/text/lease_text.hpp"
#include "gateway/text/operation_text.hpp"
#include "messages/check_beside_write.hpp"
#include "messages/limits.hpp"
#include "messages/try.hpp"

namespace dkv::http {

namespace {

[[gnu::cold, gnu::noinline]] Error bad(std::string_view message) { return {Errc::bad_request, std::string(message)}; }

/// Each thread keeps a parser for bodies up to this size. It holds at most 14 times as much memory.
constexpr std::size_t kMaxKeptParserBytes = std::size_t{32} << 10;
/// A result without its value, if it has no error and no content type.
constexpr std::size_t kUsualResultBytes = 64;

class Reader {
 public:
  /// No key or value is longer than its JSON, so their copies never move.
  Reader(std::size_t body_bytes, std::shared_ptr<BatchJobs>* jobs) : jobs_(jobs) { kept_->reserve(body_bytes); }

  // flatten: each step returns a Result, which costs more than the step.
  [[gnu::flatten]] Result<void> read(simdjson::dom::element json, std::size_t index, Operation& operation) {
    simdjson::dom::object object;
    if (json.get(object) != simdjson::SUCCESS) return bad("expected a JSON object");
    if (auto loaded = fields_.load(object); !loaded) return loaded;
    const auto name = fields_.take_string(BatchField::op);
    if (!name) return name.error();
    const auto code = code_of(name->value_or(""));
    if (!code) return read_job(name->value_or(""), index, operation);
    operation.code = *code;
    const OperationKind& kind = kind_of(*code);
    if (auto taken = take_key(operation); !taken) return taken;
    operation.tells_type = *code == OpCode::get && !operation.is_prefix;  // items always have their types
    if (kind.takes_value) {
      if (auto taken = take_value(operation); !taken) return taken;
    }
    if (kind.takes_amount) {
      if (auto taken = take_amount(operation); !taken) return taken;
    }
    if (operation.code != OpCode::get) {
      if (auto taken = take_condition(operation); !taken) return taken;
    }
    if (kind.takes_ttl) {
      if (auto taken = take_lifetime(operation); !taken) return taken;
    }
    return fields_.expect_empty();
  }

  std::shared_ptr<const void> owner() const { return kept_; }

 private:
  static std::optional<OpCode> code_of(std::string_view name) {
    for (const OpCode code : all_operations()) {
      if (kind_of(code).name == name) return code;
    }
    return std::nullopt;
  }

  [[gnu::noinline]] static Error unknown_operation() {
    std::string names;
    for (const OpCode code : all_operations())
      names += (names.empty() ? "" : ", ") + std::string(kind_of(code).name);
    return bad("'op' must be one of " + names + ", add_job, finish_job");
  }

  [[gnu::noinline]] Result<void> read_job(std::string_view name, std::size_t index, Operation& operation) {
    if (name != "add_job" && name != "finish_job") return unknown_operation();
    if (jobs_ == nullptr) return bad(std::string(name) + " works only in POST /v1/batch; see also 'distrikv queue'");
    if (!*jobs_) *jobs_ = std::make_shared<BatchJobs>();
    const auto taken = name == "add_job" ? take_add(index, operation) : take_finish(index);
    return taken ? fields_.expect_empty() : taken;
  }

  Result<void> take_add(std::size_t index, Operation& operation) {
    DKV_TRY(const auto name, fields_.take_string(BatchField::queue));
    if (!name) return bad("'queue' is missing");
    DKV_TRY(jobs::Queue queue, jobs::Queue::named(*name));
    DKV_TRY(const auto delay_text, fields_.take_string(BatchField::delay));
    DKV_TRY(const auto delay, jobs::read_delay(delay_text.value_or("0")));
    operation.code = OpCode::put;
    if (auto taken = take_value(operation); !taken) return taken;
    operation.report_created = false;
    operation.key = (*jobs_)->note_add(index, std::move(queue), jobs::JobPath::make(delay));
    return jobs::check_job_size(operation.value.size());
  }

  Result<void> take_finish(std::size_t index) {
    DKV_TRY(const auto text, fields_.take_string(BatchField::receipt));
    if (!text) return bad("'receipt' is missing");
    DKV_TRY(const jobs::Receipt receipt, jobs::Receipt::parse(*text));
    (*jobs_)->note_finish(index, receipt);
    return {};
  }

  Result<void> take_key(Operation& operation) {
    const auto key = take_bytes(BatchField::key);
    if (!key) return key.error();
    const auto prefix = take_bytes(BatchField::prefix);
    if (!prefix) return prefix.error();
    operation.is_prefix = prefix->has_value();
    if (*key && *prefix) return bad("give only one of 'key' and 'prefix'");
    if (!*key && !*prefix) return bad("'key' is missing");
    if (*prefix && writes(operation)) return bad("only get and check take a 'prefix'");
    operation.key = *key ? **key : **prefix;
    return {};
  }

  Result<void> take_value(Operation& operation) {
    const auto value = take_bytes(BatchField::value);
    if (!value) return value.error();
    if (!*value) return bad("'value' is missing");
    operation.value = **value;
    if (operation.code != OpCode::put) return {};  // the wire has a content type for no other write
    operation.report_created = true;
    const auto type = fields_.take_string(BatchField::content_type);
    if (!type) return type.error();
    if (*type) operation.content_type = keep(**type);
    return {};
  }

  [[gnu::noinline]] Result<void> take_amount(Operation& operation) {
    operation.amount = 1;
    for (const auto& [field, target] : {std::pair{BatchField::by, &operation.amount},
                                        {BatchField::min, &operation.bounds.min},
                                        {BatchField::max, &operation.bounds.max}}) {
      const auto number = fields_.take_integer(field, *target);
      if (!number) return number.error();
      *target = *number;
    }
    return {};
  }

  [[gnu::noinline]] Result<void> take_lifetime(Operation& operation) {
    const auto text = fields_.take_string(BatchField::ttl);
    if (!text) return text.error();
    const auto id = fields_.take_string(BatchField::lease);
    if (!id) return id.error();
    if (*id) {
      if (!kind_of(operation.code).takes_lease) return bad("only put and touch take a 'lease'");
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

  [[gnu::noinline]] Result<void> take_condition(Operation& operation) {
    const auto if_match = fields_.take_string(BatchField::if_match);
    if (!if_match) return if_match.error();
    const auto if_none_match = fields_.take_string(BatchField::if_none_match);
    if (!if_none_match) return if_none_match.error();
    const auto if_value = take_bytes(BatchField::if_value);
    if (!if_value) return if_value.error();
    const int given = (*if_match ? 1 : 0) + (*if_none_match ? 1 : 0) + (*if_value ? 1 : 0);
    if (given == 0 && operation.code != OpCode::check) return {};
    if (given > 1) return bad("give only one of 'if_match', 'if_none_match' and 'if_value'");
    // A JSON string needs no further quotes, and the command line prints versions without them.
    const auto version = *if_match ? parse_position(**if_match) : std::nullopt;
    const auto condition = parse_condition(version ? std::nullopt : *if_match, *if_none_match);
    if (!condition) return condition.error();
    operation.condition = version ? Condition{Condition::Kind::version, *version} : *condition;
    if (*if_value) operation.condition = {Condition::Kind::value, {}, **if_value};
    if (operation.is_prefix && operation.condition.kind != Condition::Kind::version)
      return bad("a check of a prefix needs 'if_match', with the ETag that a get of the prefix returned");
    if (operation.code == OpCode::check && given == 0)
      return bad("a check needs a condition: 'if_match', 'if_none_match' or 'if_value'");
    return {};
  }

  Result<std::optional<std::string_view>> take_bytes(BatchField field) {
    auto bytes = fields_.take_bytes(field);
    if (bytes && *bytes) *bytes = keep(**bytes);
    return bytes;
  }

  std::string_view keep(std::string_view bytes) {
    const std::size_t start = kept_->size();
    DKV_ASSERT(start + bytes.size() <= kept_->capacity());
    return std::string_view(kept_->append(bytes)).substr(start);
  }

  std::shared_ptr<BatchJobs>* const jobs_;
  JsonFields fields_;
  std::shared_ptr<std::string> kept_ = std::make_shared<std::string>();
};

template <class Mode>
Result<void> take_mode(JsonFields& fields, BatchField field, Result<Mode> (*parse)(const std::string*),
                       Mode& mode) {
  const auto given = fields.take_string(field);
  if (!given) return given.error();
  const std::string text(given->value_or(""));
  const auto parsed = parse(*given ? &text : nullptr);
  if (!parsed) return parsed.error();
  mode = *parsed;
  return {};
}

Result<void> read_modes(JsonFields& fields, rpc::Request& request) {
  if (auto read = take_mode(fields, BatchField::read, parse_read_mode, request.read); !read) return read;
  if (auto ack = take_mode(fields, BatchField::ack, parse_ack_mode, request.ack); !ack) return ack;
  const auto atomic = fields.take(BatchField::atomic);
  if (atomic && atomic->get(request.atomic) != simdjson::SUCCESS)
    return bad("'atomic' must be true or false");
  return {};
}

[[gnu::cold, gnu::noinline]] Error in_operation(std::size_t index, const Error& error) {
  return {error.code, "operation " + std::to_string(index) + ": " + error.message};
}

Result<rpc::Request> read_batch_with(simdjson::dom::parser& parser, std::string_view body,
                                     std::shared_ptr<BatchJobs>* jobs) {
  const auto object = parse_batch_body(parser, body);
  if (!object) return object.error();
  JsonFields fields;
  if (auto loaded = fields.load(*object); !loaded) return loaded.error();
  const auto given = fields.take(BatchField::operations);
  simdjson::dom::array operations;
  if (!given || given->get(operations) != simdjson::SUCCESS || operations.size() == 0)
    return bad("'operations' must be a non-empty array");
  if (operations.size() > kMaxOperations)
    return bad("there are more than " + std::to_string(kMaxOperations) + " operations");
  rpc::Request request;
  if (auto modes = read_modes(fields, request); !modes) return modes.error();
  if (auto rest = fields.expect_empty(); !rest) return rest.error();
  Reader reader(body.size(), jobs);
  request.operations.reserve(operations.size());
  std::size_t index = 0;
  for (const simdjson::dom::element json : operations) {
    Operation& operation = request.operations.emplace_back();
    auto read = reader.read(json, index, operation);
    if (read && operation.is_prefix && !request.atomic)
      read = bad("'prefix' needs an atomic batch; set 'atomic' to true, or use a scan");
    if (!read) return in_operation(index, read.error());
    ++index;
  }
  if (!request.atomic && has_check_and_write(request.operations)) return bad(kCheckNeedsAtomic);
  request.owner = reader.owner();
  if (jobs == nullptr || !*jobs) return request;
  if (const auto expanded = (*jobs)->expand(request); !expanded) return expanded.error();
  return request;
}

void write_status(JsonWriter& json, int status) { json.number("status", static_cast<std::uint64_t>(status)); }

[[gnu::noinline]] void write_failure(JsonWriter& json, const Operation& operation, const OperationResult& result) {
  write_status(json, http_status(result.code));
  if (result.code == Errc::condition_failed && !operation.is_prefix && result.version != Position{})
    json.etag(result.version);
  json.open_object("error");
  json.text("code", name_of(result.code));
  json.text("message", result.message);
  json.close_object();
}

[[gnu::noinline]] void write_prefix(JsonWriter& json, const Operation& operation,
                                    const OperationResult& result, ValueWriter& values) {
  const auto items = rpc::decode_items(result.value);
  if (!items)
    return write_failure(json, operation, OperationResult::failed(Errc::internal, items.error().message));
  write_status(json, 200);
  json.etag(result.version);
  write_items(json, *items, false, values);
}

// flatten: the names of the fields become constants.
[[gnu::flatten, gnu::noinline]] void write_result(JsonWriter& json, const Operation& operation,
                                   const OperationResult& result, ValueWriter& values) {
  if (result.code != Errc::ok) return write_failure(json, operation, result);
  if (operation.is_prefix && operation.code == OpCode::get)
    return write_prefix(json, operation, result, values);
  write_status(json, operation.code == OpCode::put && result.created ? 201 : 200);
  // The ETag of an empty prefix is zero.
  if (operation.is_prefix || result.version != Position{}) json.etag(result.version);
  if (!kind_of(operation.code).answers_value) return;
  values.write(json, result.value);
  if (result.ttl_ms != 0) json.number("ttl_ms", result.ttl_ms);
  if (!result.lease().empty()) json.text("lease", result.lease());
  if (result.content_type) json.text("content_type", *result.content_type);
}

void write_given(JsonWriter& json, const BatchJobs::Given& given, const Operation& operation,
                 std::span<const OperationResult> results, const BatchJobs& jobs, ValueWriter& values) {
  using Kind = BatchJobs::Given::Kind;
  if (given.kind == Kind::add && results[given.place].code == Errc::ok) {
    write_status(json, 201);
    return json.plain_text("id", jobs.id_of(given));
  }
  if (given.kind != Kind::finish) return write_result(json, operation, results[given.place], values);
  write_result(json, operation, BatchJobs::result_of_finish(given, results), values);
}

}  // namespace

Result<rpc::Request> read_batch(std::string_view body, std::shared_ptr<BatchJobs>* jobs) {
  thread_local simdjson::dom::parser kept;
  simdjson::dom::parser temporary;
  return read_batch_with(body.size() <= kMaxKeptParserBytes ? kept : temporary, body, jobs);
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
  std::size_t expected_bytes = kUsualResultBytes;
  for (const OperationResult& result : results) expected_bytes += kUsualResultBytes + result.value.size();
  // Escapes add about a fifth to values that are JSON. A large reply reserves no more than its budget.
  constexpr std::size_t kMaxSpareBytes = std::size_t{32} << 10;
  JsonWriter json(expected_bytes + std::min(expected_bytes / 4, kMaxSpareBytes));
  json.boolean("done", std::all_of(results.begin(), results.end(),
                                   [](const OperationResult& result) { return is_answer(result.code); }));
  json.open_array("results");
  ValueWriter values;
  for (std::size_t i = 0; i < results.size(); ++i) {
    json.open_object();
    write_result(json, operations[i], results[i], values);
    json.close_object();
  }
  json.close_array();
  return std::move(json).finish();
}

std::string batch_json(const std::vector<Operation>& operations, std::span<const OperationResult> results,
                       const BatchJobs& jobs) {
  JsonWriter json(kUsualResultBytes * (1 + results.size()));
  json.boolean("done", std::all_of(results.begin(), results.end(),
                                   [](const OperationResult& result) { return is_answer(result.code); }));
  json.open_array("results");
  ValueWriter values;
  for (const BatchJobs::Given& given : jobs.given()) {
    json.open_object();
    write_given(json, given, operations[given.place], results, jobs, values);
    json.close_object();
  }
  json.close_array();
  return std::move(json).finish();
}

}  // namespace dkv::http
