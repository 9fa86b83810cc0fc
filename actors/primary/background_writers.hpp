// The writes of a primary that no client has requested: the deletes of keys whose lease has ended, expiry,
// eviction and migration. Each writer does a bounded step per turn, as far as the Authority allows.
#pragma once

#include <cstdint>

#include "actors/execution/expiry_sweeper.hpp"
#include "actors/key_lease/key_leases.hpp"
#include "actors/key_lease/lease_grace.hpp"
#include "actors/migration/migrator.hpp"
#include "actors/primary/primary_core.hpp"
#include "actors/primary/request_runner.hpp"

namespace dkv {

class BackgroundWriters {
 public:
  /// Both must outlive it.
  BackgroundWriters(PrimaryCore& core, RequestRunner& requests);

  void on_lease_news(const peer::KeyLeaseNews& news, TimePoint now);
  void on_slots(const peer::SlotsReply& reply, TimePoint now, Effects& out);
  /// Call after the state's topology has replaced `before`.
  void on_topology(const Topology& before) { migrator_.on_topology(before); }

  /// Call before waiting requests resume, so that a freed lock changes hands in the same frame.
  void end_leases(TimePoint now, Effects& out);
  /// Runs the other writers. Call before the turn's frame is sealed.
  void write(TimePoint now, Effects& out);
  /// For a serving primary.
  TimePoint wake_at() const;

  const Migrator& migrator() const { return migrator_; }

 private:
  bool accepts_renewals(TimePoint now) const;
  NodeId node_without_room(std::uint64_t bytes) const;

  PrimaryCore& core_;
  const RequestRunner& requests_;
  LockTable& locks_;
  KeyLeases key_leases_{core_.state, core_.executor, core_.commits, locks_, requests_};
  LeaseGrace lease_grace_{core_.state};
  ExpirySweeper sweeper_{core_.state, core_.commits, core_.options.moves.owner_expires};
  Migrator migrator_;
};

}  // namespace dkv
