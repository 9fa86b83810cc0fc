#include "gateway/client/transaction.hpp"

#include <algorithm>
#include <set>

#include "gateway/client/client.hpp"

namespace dkv {

namespace {

bool replaces_record(const Operation& write) {
  return write.code == OpCode::put || write.code == OpCode::remove;
}

}  // namespace

Result<Transaction::Value> Transaction::get(std::string_view key) {
  auto values = get_many({std::string(key)});
  if (!values) return values.error();
  return std::move(values->front());
}

Result<std::vector<Transaction::Value>> Transaction::get_many(const std::vector<std::string>& keys) {
  std::vector<Operation> gets;
  for (const std::string& key : std::set(keys.begin(), keys.end())) {
    if (!values_.contains(key) && !is_replaced(key)) gets.push_back({OpCode::get, keep(key), {}});
  }
  std::vector<OperationResult> results;
  if (!gets.empty()) results = execute(gets, options_);
  if (failure_) return *failure_;
  for (std::size_t i = 0; i < gets.size(); ++i) {
    const bool is_found = results[i].code == Errc::ok;
    values_.emplace(gets[i].key, is_found ? Value(std::move(results[i].value)) : std::nullopt);
    const Condition unchanged{is_found ? Condition::Kind::version : Condition::Kind::missing,
                              results[i].version};
    checks_.push_back({OpCode::check, gets[i].key, {}, false, unchanged});
  }
  std::vector<Value> values;
  values.reserve(keys.size());
  for (const std::string& key : keys)
    values.push_back(visible(key, is_replaced(key) ? Value() : values_.at(key)));
  return values;
}

Result<Transaction::Records> Transaction::scan(std::string_view prefix) {
  if (!prefixes_.contains(prefix)) read_prefix(keep(prefix));
  if (failure_) return *failure_;
  Records records = prefixes_.find(prefix)->second;
  for (auto at = writes_.lower_bound(prefix); at != writes_.end() && at->first.starts_with(prefix); ++at) {
    auto stored = records.extract(at->first);
    if (Value value = visible(at->first, stored ? Value(std::move(stored.mapped())) : std::nullopt))
      records.emplace(at->first, std::move(*value));
  }
  return records;
}

void Transaction::read_prefix(std::string_view prefix) {
  Operation operation{.code = OpCode::get, .key = prefix, .value = {}, .is_prefix = true};
  const auto results = execute({&operation, 1}, options_);
  if (failure_) return;
  auto items = rpc::decode_items(results.front().value);
  if (!items) {
    failure_ = Error{Errc::internal, items.error().message};
    return;
  }
  Records& records = prefixes_[std::string(prefix)];
  for (rpc::ScanItem& item : *items) records.emplace(std::move(item.key), std::move(item.value));
  operation.code = OpCode::check;
  operation.condition = {Condition::Kind::version, results.front().version};
  checks_.push_back(operation);
}

void Transaction::put(std::string_view key, std::string_view value, Ttl ttl) {
  add({OpCode::put, key, value, false, {}, 0, ttl});
}

void Transaction::remove(std::string_view key) { add({OpCode::remove, key, {}}); }

void Transaction::add(const Operation& operation) {
  if (operation.code == OpCode::get && !failure_)
    failure_ = Error{Errc::bad_request, "add() takes writes and checks; read with get() or scan()"};
  if (auto checked = check_not_timestamp(operation.ttl.ms); !checked && !failure_) failure_ = checked.error();
  Operation& copy = buffered_.emplace_back(operation);
  for (std::string_view* text : {&copy.key, &copy.value, &copy.content_type, &copy.condition.value})
    *text = keep(*text);
  if (!writes(copy)) return;
  std::vector<Operation>& of_key = writes_[std::string(copy.key)];
  if (replaces_record(copy)) of_key.clear();
  of_key.push_back(copy);
}

Result<void> Transaction::run(const std::function<Result<void>(Transaction&)>& function) {
  Result<void> result = function(*this);
  if (!result && !has_conflict()) return result;
  if (!buffered_.empty()) commit();
  return failure_ ? Result<void>(*failure_) : result;
}

void Transaction::commit() {
  if (failure_) return;
  CallOptions idempotent = options_;
  idempotent.exactly_once = true;
  idempotent.answers_early = !options_.session;
  execute(buffered_, idempotent);
  if (!failure_ || checks_.empty()) return;
  if (failure_->code != Errc::condition_failed && failure_->code != Errc::not_a_counter) return;
  // A batch reports only one failure. This one may follow from a read that has changed as well.
  auto reported = std::exchange(failure_, std::nullopt);
  execute({}, options_);
  if (!failure_) failure_ = std::move(reported);
}

/// Runs the operations if no earlier read has changed. The results are valid unless `failure_` is set.
std::vector<OperationResult> Transaction::execute(std::span<const Operation> operations,
                                                  const CallOptions& options) {
  if (failure_) return {};
  std::vector<Operation> batch = checks_;
  batch.insert(batch.end(), operations.begin(), operations.end());
  auto results = client_.execute_atomically(batch, options);
  for (std::size_t i = 0; i < results.size() && !failure_; ++i) {
    const OperationResult& result = results[i];
    if (i < checks_.size() && result.code == Errc::condition_failed) {
      failure_ = Error{Errc::aborted, "a key or prefix changed during the transaction; nothing was written"};
    } else if (!is_answer(result.code) && result.code != Errc::aborted) {
      failure_ = Error{result.code, result.message};
    }
  }
  if (!failure_ && results.front().code == Errc::aborted)
    failure_ = Error{Errc::internal, "the node aborted the batch without a cause"};
  results.erase(results.begin(), results.begin() + static_cast<std::ptrdiff_t>(checks_.size()));
  return results;
}

bool Transaction::is_replaced(std::string_view key) const {
  const auto found = writes_.find(key);
  return found != writes_.end() && replaces_record(found->second.front());
}

/// The stored value after the buffered writes.
Transaction::Value Transaction::visible(std::string_view key, Value value) const {
  const auto found = writes_.find(key);
  if (found == writes_.end()) return value;
  for (const Operation& write : found->second) {
    if (replaces_record(write)) value = write.code == OpCode::put ? Value(write.value) : std::nullopt;
    if (write.code != OpCode::increment) continue;
    // If it cannot be added, the commit fails with not_a_counter.
    const auto counter = parse_counter(value.value_or("0"));
    std::int64_t sum = 0;
    if (counter && !__builtin_add_overflow(*counter, write.amount, &sum)) value = std::to_string(sum);
  }
  return value;
}

std::string_view Transaction::keep(std::string_view text) {
  return text.empty() ? std::string_view() : texts_.emplace_back(text);
}

}  // namespace dkv
