// Answers a replica's reads, and the queries of `distrikv verify`. A read waits if its session is ahead of
// the copy (R20), or if log and topology disagree about slots (M6). If that lasts, it goes to the primary.
#pragma once

#include <cstdint>
#include <optional>

#include "actors/admission/admission_queue.hpp"
#include "actors/replica/replica_state.hpp"

namespace dkv {

class ReplicaReader final : private RequestHandler {
 public:
  explicit ReplicaReader(ReplicaState& state);

  /// Where the replica submits its requests.
  AdmissionQueue& queue() { return queue_; }
  /// Resumes the reads that can go on. It visits only the sessions that the turn's changes concern.
  void end_turn(TimePoint now, Effects& out);
  TimePoint wake_at() const { return queue_.wake_at(); }

 private:
  /// All that a session may wait for, except the next events of the same epoch.
  struct View {
    Epoch epoch;
    std::uint64_t topology_version = 0;
    bool answers_reads = false;
    bool knows_slots = false;
    bool operator==(const View&) const = default;
  };

  bool prepare(ShardCall& call, TimePoint now) override;
  std::optional<WaitFor> run(ShardCall& call, TimePoint now, Effects& out) override;
  rpc::Reply refusal(const rpc::Request& request, WaitReason reason, Error error) const override;

  bool must_wait(const rpc::Request& request) const;
  bool knows_slots() const;
  rpc::Reply send_to_primary(const rpc::Request& request) const;
  std::optional<Error> refusal_to_read() const;
  rpc::Reply answer(const rpc::Request& request, DiskWait& disk, TimePoint now);
  Result<verify::Answer> maintain(const rpc::Maintenance& request, DiskWait& disk, TimePoint now);

  ReplicaState& state_;
  AdmissionQueue queue_;
  View view_;    // at the end of the last turn
  Seq applied_;  // likewise
};

}  // namespace dkv
