// Tells the primary what a replica has synced, and how much room it has left. An idle replica repeats both,
// which also shows that it is alive.
#pragma once

#include <cstdint>

#include "actors/replica/replica_log.hpp"

namespace dkv {

class Acknowledger {
 public:
  Acknowledger(const ReplicaState& state, const ReplicaLog& log) : state_(state), log_(log) {}

  /// The next tick() acknowledges.
  void want() { is_wanted_ = true; }
  /// Sends what is due. `aligned` is the newest known epoch if the replica is aligned in it (R3, R4), and
  /// otherwise 0, in which case nothing is acknowledged.
  void tick(Epoch aligned, TimePoint now, Effects& out);
  TimePoint wake_at() const;

 private:
  void report_room(TimePoint now, Effects& out);

  const ReplicaState& state_;
  const ReplicaLog& log_;
  bool is_wanted_ = false;
  peer::ReplicaAck last_;
  bool is_repeated_ = false;  // last_ equals the one before
  TimePoint sent_at_{};
  peer::ReplicaRoom reported_room_;
  TimePoint repeats_room_at_{};
};

}  // namespace dkv
