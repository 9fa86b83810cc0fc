// Sends atomic batches to a simulated cluster, and records their history. In the end it checks that the
// history is strictly serializable, that an idempotent batch has one outcome, that sessions cover all shards,
// and that no transaction has left a trace. Where acknowledged writes may be lost, only the last of these is
// promised.
#pragma once

#include <deque>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tests/linearizability/serializable.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

class FailoverCluster;

struct Batch {
  /// Their keys start with TransactionClient::kKeys. Their views must outlive the cluster: see keep().
  std::vector<Operation> operations;
  bool is_atomic = true;  ///< otherwise it has one operation
  bool is_idempotent = false;
  bool answers_early = false;
  /// It is sent until it is answered. Requires that it is idempotent or writes nothing.
  bool is_retried = false;
  /// Then its writes are read at replicas, with the session of its answer.
  bool has_session = false;
  AckMode ack = AckMode::committed;
  TopologyPtr topology{};  ///< routes its first send; null: the newest
};

class TransactionClient {
 public:
  static constexpr std::string_view kKeys = "txn/";
  using CallId = std::size_t;

  explicit TransactionClient(FailoverCluster& cluster) : cluster_(cluster) {}

  /// A view that is valid as long as this object.
  std::string_view keep(std::string text) { return *texts_.insert(std::move(text)).first; }

  /// `done` is called once: at the answer, or if the batch is not retried, also at a refusal or a timeout.
  CallId submit(Batch batch, std::function<void(CallId)> done = {});
  /// Sends an idempotent batch once more, whether or not it was answered.
  void resend(CallId id);
  /// Releases the outcome of an idempotent batch, unless a send may still arrive. Do not resend it
  /// afterwards.
  void release(CallId id);
  /// Adds what a page of a scan has shown to the history.
  void note_read(const std::string& key, const OperationResult& result, TimePoint asked);

  /// Valid until the next call is added.
  const linear::Transaction& operator[](CallId id) const { return history_[id]; }
  bool is_answered(CallId id) const { return !history_[id].results.empty(); }

  /// Reads every key. Call it once the cluster has healed.
  void read_all();
  /// Reports violations to the cluster. `ends`: the last event of each shard.
  void judge(const std::map<ShardId, Position>& ends);

 private:
  struct Call {
    Batch batch;
    std::function<void(CallId)> done{};
    std::size_t sends = 0;
    std::size_t replies = 0;
    std::size_t refusals = 0;
    bool is_released = false;
  };

  struct SessionRead {
    std::string_view key;
    Position written;
    OperationResult result;
  };

  void send(CallId id, const Topology& topology);
  void on_reply(CallId id, std::size_t send_number, const rpc::Reply& reply);
  void on_answer(CallId id, std::vector<OperationResult> results);
  /// That send was refused, or has timed out.
  void on_setback(CallId id, std::size_t send_number);
  void read_own_writes(const Batch& batch, const rpc::Reply& reply);
  void check_session_reads(const linear::Writes& committed);
  void check_nothing_stays(ShardId shard);

  FailoverCluster& cluster_;
  std::set<std::string> texts_;
  std::set<std::string_view> keys_;
  std::deque<Call> calls_;
  std::vector<linear::Transaction> history_;  // as `calls_`
  std::vector<SessionRead> session_reads_;
  std::string second_outcome_;  // the first that was noticed
};

}  // namespace dkv::sim
