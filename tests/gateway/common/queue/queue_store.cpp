#include "tests/gateway/common/queue/queue_store.hpp"

#include <set>

namespace dkv::testing {

namespace {

bool is_condition_met(const Condition& condition, Position present) {
  if (condition.kind == Condition::Kind::none) return true;
  if (condition.kind == Condition::Kind::exists) return present != Position{};
  return present == condition.version;
}

}  // namespace

std::vector<OperationResult> QueueStore::execute(const rpc::Request& batch) {
  std::vector<OperationResult> results(batch.operations.size(), aborted());
  std::set<std::string_view> removed;  // no batch of a queue has a condition on a key that it has put
  for (std::size_t i = 0; i < results.size(); ++i) {
    const Operation& operation = batch.operations[i];
    const auto found = removed.contains(operation.key) ? records_.end() : records_.find(operation.key);
    if (!is_condition_met(operation.condition,
                          found != records_.end() ? found->second.version : Position{})) {
      results[i] = OperationResult::failed(Errc::condition_failed, "");
      return results;
    }
    if (operation.code == OpCode::remove) removed.insert(operation.key);
  }
  std::vector<WatchedEvent> events;
  for (std::size_t i = 0; i < results.size(); ++i) {
    const Operation& operation = batch.operations[i];
    if (operation.code == OpCode::put) {
      records_[std::string(operation.key)] = {std::string(operation.value), {Epoch{1}, Seq{++seq_}}};
      events.push_back({{}, EventType::put, operation.key, operation.value});
    }
    const auto found = records_.find(operation.key);
    results[i] = OperationResult::failed(found != records_.end() ? Errc::ok : Errc::not_found, "");
    if (found == records_.end()) continue;
    results[i].version = found->second.version;
    if (operation.code == OpCode::get) results[i].value = found->second.value;
    if (operation.code != OpCode::remove) continue;
    records_.erase(found);
    events.push_back({{}, EventType::remove, operation.key, {}});
  }
  log.push_back(jobs::job_changes_in(events));
  return results;
}

ScanResult QueueStore::scan(const ScanOptions& options) {
  ScanResult page;
  const KeyRange range = range_of(options);
  for (auto one = records_.lower_bound(range.low); one != records_.end() && one->first < range.high; ++one) {
    if (page.items.size() == options.limit) {
      page.cursor = one->first;
      break;
    }
    page.items.push_back({one->first, one->second.version, std::to_string(one->second.value.size())});
  }
  scanned_keys += page.items.size();
  return page;
}

void QueueStore::put(const std::string& key, const std::string& value) {
  rpc::Request request;
  request.operations.push_back({OpCode::put, key, value});
  execute(request);
}

void QueueStore::remove(const std::string& key) {
  rpc::Request request;
  request.operations.push_back({OpCode::remove, key, {}});
  execute(request);
}

std::size_t QueueStore::count(const std::string& prefix) const {
  return static_cast<std::size_t>(
      std::distance(records_.lower_bound(prefix), records_.lower_bound(behind_prefix(prefix))));
}

}  // namespace dkv::testing
