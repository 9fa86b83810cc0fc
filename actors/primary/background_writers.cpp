#include "actors/primary/background_writers.hpp"

#include <algorithm>

namespace dkv {

BackgroundWriters::BackgroundWriters(PrimaryCore& core, RequestRunner& requests)
    : core_(core),
      requests_(requests),
      locks_(requests.transactions().locks()),
      migrator_(core.state, core.commits, core.options.slots_chunk_bytes, core.options.moves,
                [this](std::uint64_t bytes) { return node_without_room(bytes); }) {
  core.commits.report_leases_to(key_leases_);
}

void BackgroundWriters::on_lease_news(const peer::KeyLeaseNews& news, TimePoint now) {
  if (core_.authority.may_write()) key_leases_.on_news(news, now);
}

void BackgroundWriters::on_slots(const peer::SlotsReply& reply, TimePoint now, Effects& out) {
  if (core_.authority.may_write()) migrator_.on_reply(reply, now, out);
}

void BackgroundWriters::end_leases(TimePoint now, Effects& out) {
  if (core_.authority.may_write()) key_leases_.tick(now, out);
}

void BackgroundWriters::write(TimePoint now, Effects& out) {
  const Authority& authority = core_.authority;
  PrimaryState& state = core_.state;
  state.copy.measures().max_lease_bytes.set(state.lease_memory_limit());
  if (!authority.may_serve()) return;
  if (state.shard->store == StoreKind::memory)
    state.copy.room().note_replica_room(core_.replicas.least_room_in_sync());
  lease_grace_.tick(state.copy.reserved().leases().leases() != 0 && accepts_renewals(now), now);
  const auto is_locked = [this](std::string_view key) {
    return locks_.defer_expiry(key) || lease_grace_.defers_expiry(key);
  };
  if (authority.may_write() && sweeper_.wake_at() <= now)
    sweeper_.tick(now, authority.may_expire(now), out, is_locked);
  if (state.quotas != nullptr) core_.quotas.tick(now, authority.may_expire(now), is_locked, out);
  core_.executor.outcome_space().tick(now);
  migrator_.tick(now, authority.may_migrate(now), out);
}

TimePoint BackgroundWriters::wake_at() const {
  TimePoint wake = migrator_.wake_at();
  if (core_.authority.may_schedule_expiry()) wake = std::min(wake, sweeper_.wake_at());
  if (core_.authority.may_serve()) wake = std::min(wake, core_.executor.outcome_space().wake_at());
  if (core_.state.quotas != nullptr) wake = std::min(wake, core_.quotas.wake_at());
  if (core_.authority.may_write()) wake = std::min({wake, key_leases_.wake_at(), lease_grace_.wake_at()});
  return wake;
}

bool BackgroundWriters::accepts_renewals(TimePoint now) const {
  return core_.authority.may_renew(now) && core_.commits.moves(now) && !requests_.is_overloaded() &&
         !core_.commits.backpressure();
}

NodeId BackgroundWriters::node_without_room(std::uint64_t bytes) const {
  if (!core_.commits.log_problem().empty() || core_.state.copy.room().for_moves() <= bytes)
    return core_.state.self.node;
  return core_.replicas.replica_without_room(bytes + core_.commits.in_flight_bytes());
}

}  // namespace dkv
