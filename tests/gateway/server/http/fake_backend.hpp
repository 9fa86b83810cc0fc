// A node in memory: a map, two shards of which "delhi" is served here, and switches to misbehave.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "gateway/server/coordinator/backend.hpp"
#include "topology/topology.hpp"

namespace dkv::testing {

/// Nodes delhi (127.0.0.2:8080) and mumbai (127.0.0.3:8080), a shard of the same name on each.
Topology two_shards();
/// A key that the shard owns, made from `stem`.
std::string key_of_shard(std::string_view shard_name, const std::string& stem = "key");

class FakeBackend : public Backend {
 public:
  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout, Scope scope) override;
  void submit_to_node(CallPtr asked) override;
  void submit_to_cluster(std::vector<ClusterRequest> requests) override;
  /// Refuses those that are held.
  void cancel_waits(std::vector<std::uint64_t> request_ids) override;
  Result<ScanResult> scan(const ScanOptions& options) override;
  Result<LeasePage> list_leases(const LeaseListing& listing) override;
  Result<lease_admin::Entry> revoke_lease(const LeaseId& lease, bool ends_now) override;
  bool has_hung_thread() override { return hangs; }
  std::string metrics() override { return "up 1\n"; }
  Result<ClusterReport> cluster_report() override;
  Result<std::string> slow_requests(bool with_keys) override {
    if (auto report = cluster_report(); !report) return report.error();
    return std::string(with_keys ? R"({"requests":[{"key":"k"}]})" : R"({"requests":[{}]})");
  }
  Result<std::string> top(std::size_t, bool with_keys) override {
    if (auto report = cluster_report(); !report) return report.error();
    return std::string(with_keys ? R"({"keys":[]})" : "{}");
  }
  void tell_watcher(WatchCommand command) override;

  // Set before requests come.
  std::optional<Error> refuses_all;            // every request as a whole
  std::atomic<bool> hangs = false;
  std::optional<OperationResult> answers_all;  // every operation
  std::string moves_to_node = "mumbai";        // keys of the other shard
  int overloads = 0;                           // so many operations are refused first
  bool omits_large_values = false;             // false: as a node of an older release
  bool throws = false;
  bool holds_watch_commands = false;  // hold() includes tell_watcher()
  bool replies_last_first = false;   // at release()
  Topology topology = two_shards();  // what it says that it has
  NodeStatus status;
  ScanOptions last_scan;
  std::uint64_t last_cluster_sender = 0;
  rpc::Control last_control;
  ScanResult page;  // of each scan, except of a job queue
  Session shows;  // by each answer to a session

  /// Sets answers_all while requests run.
  void answer_all_with(OperationResult result);
  /// From here on operations and scans wait, until release().
  void hold();
  /// With `holds_next`, later operations wait again.
  void release(bool holds_next = false);
  /// Destroys those for this node without a reply.
  void lose_held_calls();
  /// Returns once `count` operations are waiting.
  void await_held(int count);

  /// Among those for this node that are waiting.
  std::ptrdiff_t abandoned_calls() const;
  std::size_t operations() const;
  std::size_t topology_fetches() const;
  /// The requests with operations that each thread has submitted to this node, unless they were held.
  std::map<std::thread::id, std::size_t> calls_by_thread() const;
  std::map<std::string, std::string> records() const;
  rpc::Request last() const;
  /// Waits for the next that the watcher is told.
  WatchCommand next_command();

 private:
  rpc::Reply call(const rpc::Request& request);
  /// Takes keys of the other shard too.
  rpc::Reply execute(const ClusterRequest& call);
  std::unique_lock<std::mutex> await_release();
  void keep_as_last(const rpc::Request& request);
  rpc::Reply reply_to(const rpc::Request& request);
  OperationResult perform(const Operation& operation);
  OperationResult perform_here(const Operation& operation);
  OperationResult moved(std::string_view key) const;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool held_ = false;
  int waiting_ = 0;
  std::vector<CallPtr> submitted_;         // and held
  std::vector<ClusterRequest> forwarded_;  // likewise
  std::uint64_t seq_ = 0;
  std::size_t operations_ = 0;
  std::size_t topology_fetches_ = 0;
  std::map<std::thread::id, std::size_t> calls_by_thread_;
  rpc::Request last_;
  struct Record {
    std::string value;
    Position version;
    std::string content_type;
  };
  std::map<std::string, Record> records_;
  std::deque<WatchCommand> commands_;
};

}  // namespace dkv::testing
