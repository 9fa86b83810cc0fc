#include "tests/gateway/server/http/fake_backend.hpp"

#include <algorithm>
#include <gtest/gtest.h>
#include <stdexcept>

#include "messages/own_bytes.hpp"
#include "topology/codec.hpp"

namespace dkv::testing {

Topology two_shards() {
  Topology topology;
  topology.version = 3;
  topology.change = 1;
  topology.id = 0x00f0'0000'0000'0077;  // more than a double holds
  topology.name = "test";
  std::uint32_t id = 1;
  for (const std::string name : {"delhi", "mumbai"}) {
    const std::string host = "127.0.0." + std::to_string(id + 1);
    topology.nodes.push_back(
        {NodeId{id}, name, host + ":8080", host + ":7001", host + ":7002", host + ":7003", host + ":7004"});
    topology.shards.push_back({ShardId{id}, name, 1, NodeId{id}, {}, {}});
    ++id;
  }
  topology.keepers = {{NodeId{1}, 4712, 1}};
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) topology.slots[slot] = ShardId{slot < 8192 ? 1u : 2u};
  return topology;
}

std::string key_of_shard(std::string_view shard_name, const std::string& stem) {
  const auto topology = two_shards();
  const auto shard = topology.find_shard(shard_name)->id;
  for (int i = 0;; ++i) {
    const auto key = stem + std::to_string(i);
    if (topology.slots[slot_of(key).value] == shard) return key;
  }
}

rpc::Reply FakeBackend::call(const rpc::Request& request) {
  if (throws) throw std::runtime_error("a secret of the inside");
  if (refuses_all) return {0, *refuses_all};
  if (request.type == rpc::Type::status) return {0, status};
  if (request.type == rpc::Type::topology) {
    const std::lock_guard lock(mutex_);
    ++topology_fetches_;
    return {0, rpc::TopologyReply{topology.version, encode(topology)}};
  }
  if (request.type == rpc::Type::control) {
    last_control = *request.control;
    return {0, rpc::ControlReply{"done"}};
  }
  const auto lock = await_release();
  return reply_to(request);
}

std::unique_lock<std::mutex> FakeBackend::await_release() {
  std::unique_lock lock(mutex_);
  ++waiting_;
  changed_.notify_all();
  changed_.wait(lock, [this] { return !held_; });
  --waiting_;
  return lock;
}

void FakeBackend::submit_to_node(CallPtr asked) {
  if (throws) throw std::runtime_error("a secret of the inside");
  if (refuses_all || asked->request.type != rpc::Type::operations) {
    asked->answer(call(asked->request));
  } else if (const std::lock_guard lock(mutex_); held_) {
    ++waiting_;
    changed_.notify_all();
    return submitted_.push_back(std::move(asked));
  } else {
    ++calls_by_thread_[std::this_thread::get_id()];
    asked->answer(reply_to(asked->request));
  }
  return_call(std::move(asked));
}

rpc::Reply FakeBackend::call(rpc::Request request, std::chrono::milliseconds, Scope) { return call(request); }

void FakeBackend::submit_to_cluster(std::vector<ClusterRequest> requests) {
  if (std::unique_lock lock(mutex_); held_) {
    waiting_ += static_cast<int>(requests.size());
    for (ClusterRequest& request : requests) forwarded_.push_back(std::move(request));
    changed_.notify_all();
    return;
  }
  for (ClusterRequest& request : requests) {
    request.call->answer(execute(request));
    return_call(std::move(request.call));
  }
}

void FakeBackend::cancel_waits(std::vector<std::uint64_t> request_ids) {
  for (const std::uint64_t id : request_ids) {
    const std::lock_guard lock(mutex_);
    const auto found =
        std::ranges::find(forwarded_, id, [](const auto& one) { return one.call->request.request_id; });
    if (found == forwarded_.end()) continue;
    --waiting_;
    return_call(std::move(found->call), {id, Error{Errc::unavailable, "cancelled"}});
    forwarded_.erase(found);
  }
}

/// Copies the bytes, so that the server reuses its buffers as it does in a node.
void FakeBackend::keep_as_last(const rpc::Request& request) {
  const auto bytes = std::make_shared<std::string>();
  last_ = request;
  own_bytes(last_.operations, *bytes);
  last_.owner = bytes;
}

rpc::Reply FakeBackend::reply_to(const rpc::Request& request) {
  std::vector<OperationResult> results;
  for (const auto& operation : request.operations) results.push_back(perform(operation));
  keep_as_last(request);
  if (!request.session) return {request.request_id, std::move(results)};
  last_.session = std::make_shared<const Session>(*request.session);
  return {request.request_id, std::move(results), std::make_shared<const Session>(shows)};
}

rpc::Reply FakeBackend::execute(const ClusterRequest& call) {
  const rpc::Request& request = call.call->request;
  const auto session = request.session ? std::make_shared<Session>(*request.session) : nullptr;
  const std::lock_guard lock(mutex_);
  keep_as_last(request);
  last_cluster_sender = call.call->origin.sender;
  if (session) {
    last_.session = std::make_shared<const Session>(*session);
    session->take(shows);
  }
  std::vector<OperationResult> results;
  for (const auto& operation : request.operations) {
    ++operations_;
    results.push_back(answers_all ? *answers_all : perform_here(operation));
    if (call.reserve_value) call.reserve_value(results.back().value.size());
  }
  return {request.request_id, std::move(results), session};
}

Result<ClusterReport> FakeBackend::cluster_report() {
  if (refuses_all) return *refuses_all;
  return ClusterReport{R"({"cluster":"test","problems":[]})"};
}

Result<LeasePage> FakeBackend::list_leases(const LeaseListing& listing) {
  const auto entry = revoke_lease(listing.only ? listing.only : LeaseId{{}, {}, kMinLeaseMs}, false);
  if (!entry) return entry.error();
  return LeasePage{{{*entry, "delhi", "ada"}}, entry->id, {"mumbai"}};
}

Result<lease_admin::Entry> FakeBackend::revoke_lease(const LeaseId& lease, bool) {
  if (answers_all && answers_all->code != Errc::ok && answers_all->code != Errc::too_large)
    return Error{answers_all->code, answers_all->message};
  return lease_admin::Entry{
      .id = lease, .left_ms = 9, .key_count = 2, .keys = {"a", "\xff"}, .waits_for = "\xff"};
}

Result<ScanResult> FakeBackend::scan(const ScanOptions& options) {
  const auto lock = await_release();
  last_scan = options;
  if (options.session) {
    last_scan.session = std::make_shared<Session>(*options.session);
    options.session->take(shows);
  }
  if (refuses_all) return *refuses_all;
  if (options.prefix.find("}.queue/") == std::string::npos) return page;
  if (options.session) options.session->take({0, {{ShardId{1}, {Epoch{4}, Seq{seq_}}}}});
  ScanResult found;
  const KeyRange range = range_of(options);
  for (auto one = records_.lower_bound(range.low); one != records_.lower_bound(range.high); ++one) {
    const auto& [value, version, type] = one->second;
    found.items.push_back({one->first, version, options.with_sizes ? std::to_string(value.size()) : value, 0, type});
  }
  if (options.reverse) std::reverse(found.items.begin(), found.items.end());
  return found;
}

OperationResult FakeBackend::perform(const Operation& operation) {
  ++operations_;
  if (answers_all) return *answers_all;
  if (overloads > 0) return OperationResult::failed(Errc::overloaded, std::to_string(overloads--));
  if (two_shards().slots[slot_of(operation.key).value] != ShardId{1}) return moved(operation.key);
  return perform_here(operation);
}

OperationResult FakeBackend::perform_here(const Operation& operation) {
  const std::string key(operation.key);
  const auto found = records_.find(key);
  OperationResult result;
  if (operation.code == OpCode::lease_grant)
    result.value = to_string(LeaseId{slot_of(key), {Epoch{4}, Seq{++seq_}}, operation.ttl.ms});
  if (is_on_lease(operation.code)) return result;
  if (operation.code == OpCode::put) {
    result.created = operation.report_created && found == records_.end();
    result.version = {Epoch{4}, Seq{++seq_}};
    records_[key] = {std::string(operation.value), result.version, std::string(operation.content_type)};
    return result;
  }
  if (found == records_.end()) return OperationResult::failed(Errc::not_found, "no such key");
  result.version = found->second.version;
  if (operation.code == OpCode::get) result.value = found->second.value;
  if (omits_large_values && result.value.size() > operation.max_value_bytes)
    result.omitted_bytes = static_cast<std::uint32_t>(std::exchange(result.value, {}).size());
  if (operation.tells_type && !found->second.content_type.empty())
    result.content_type = std::make_shared<const std::string>(found->second.content_type);
  if (operation.code == OpCode::remove) records_.erase(found);
  return result;
}

OperationResult FakeBackend::moved(std::string_view) const {
  auto result = OperationResult::failed(Errc::moved, "elsewhere");
  result.moved = std::make_shared<const Moved>(
      Moved{ShardId{2}, "mumbai", moves_to_node, "127.0.0.3:7001", "127.0.0.3:8080", 3});
  return result;
}

void FakeBackend::answer_all_with(OperationResult result) {
  const std::lock_guard lock(mutex_);
  answers_all = std::move(result);
}

std::map<std::thread::id, std::size_t> FakeBackend::calls_by_thread() const {
  const std::lock_guard lock(mutex_);
  return calls_by_thread_;
}

void FakeBackend::hold() {
  const std::lock_guard lock(mutex_);
  held_ = true;
}

void FakeBackend::release(bool holds_next) {
  std::vector<CallPtr> calls;
  std::vector<ClusterRequest> forwarded;
  {
    const std::lock_guard lock(mutex_);
    held_ = holds_next;
    changed_.notify_all();
    forwarded.swap(forwarded_);
    waiting_ -= static_cast<int>(submitted_.size() + forwarded.size());
    calls.swap(submitted_);
    for (const CallPtr& one : calls) one->answer(reply_to(one->request));
  }
  for (ClusterRequest& request : forwarded) {
    request.call->answer(execute(request));
    calls.push_back(std::move(request.call));
  }
  if (replies_last_first) std::reverse(calls.begin(), calls.end());
  for (CallPtr& one : calls) return_call(std::move(one));
}

void FakeBackend::lose_held_calls() {
  const std::lock_guard lock(mutex_);
  waiting_ -= static_cast<int>(submitted_.size());
  submitted_.clear();
}

void FakeBackend::await_held(int count) {
  std::unique_lock lock(mutex_);
  // Without a limit, a lost request would hang the whole run.
  if (!changed_.wait_for(lock, std::chrono::minutes(1), [&] { return waiting_ >= count; }))
    ADD_FAILURE() << "the backend holds " << waiting_ << " calls instead of " << count;
}

std::ptrdiff_t FakeBackend::abandoned_calls() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::count_if(submitted_, [](const CallPtr& one) { return one->origin.is_abandoned(); });
}

std::size_t FakeBackend::operations() const {
  const std::lock_guard lock(mutex_);
  return operations_;
}

std::size_t FakeBackend::topology_fetches() const {
  const std::lock_guard lock(mutex_);
  return topology_fetches_;
}

std::map<std::string, std::string> FakeBackend::records() const {
  const std::lock_guard lock(mutex_);
  std::map<std::string, std::string> values;
  for (const auto& [key, record] : records_) values[key] = record.value;
  return values;
}

rpc::Request FakeBackend::last() const {
  const std::lock_guard lock(mutex_);
  return last_;
}

void FakeBackend::tell_watcher(WatchCommand command) {
  const auto lock = holds_watch_commands ? await_release() : std::unique_lock(mutex_);
  commands_.push_back(std::move(command));
  changed_.notify_all();
}

WatchCommand FakeBackend::next_command() {
  std::unique_lock lock(mutex_);
  if (!changed_.wait_for(lock, std::chrono::seconds(10), [this] { return !commands_.empty(); })) return {};
  WatchCommand command = std::move(commands_.front());
  commands_.pop_front();
  return command;
}

}  // namespace dkv::testing
