#include "gateway/server/http/server/pressure.hpp"

#include <map>
#include <utility>

namespace dkv::http {

namespace {

/// It waits for a lock, a quota or a dead shard.
void release_unused(Held& held, Shared& shared) {
  held.exchange().running.release();
  if (shared.answers.is_contested()) held.exchange().lend_room();
  BodySpace* space = held.connection ? held.connection->body_space() : nullptr;
  if (space != nullptr && space->gate().is_contested()) space->move_to(shared.waiting_bodies);
}

/// Whether only its client or a key decides how long it keeps its memory.
bool pins_memory(const Held& held, const BodySpace& space) {
  const bool awaits_client = held.awaits == Wait::For::input || held.awaits == Wait::For::output;
  return space.memory() && (held.waiting != nullptr || (awaits_client && space.lacks_spool()));
}

struct Yielder {
  Held* held = nullptr;
  std::pair<std::uint64_t, BodySpace::Time> rank{};  // what its sender holds, and when it began
};

}  // namespace

[[gnu::noinline]] void relieve_pressure(ConnectionTable& connections, Shared& shared,
                                        Clock::time_point long_ago) {
  std::map<Gate*, Yielder> yielders;
  for (Held* held : connections.busy()) {
    if (held->awaits == Wait::For::reply && held->exchange().asked_at <= long_ago)
      release_unused(*held, shared);
    const BodySpace* space = held->connection ? held->connection->body_space() : nullptr;
    if (space == nullptr) continue;
    if (held->connection->should_spool() || space->is_revoked()) connections.make_due(*held);
    if (!space->gate().is_contested() || !pins_memory(*held, *space)) continue;
    const SenderId sender = space->memory().sender();
    const std::uint64_t in_memory = space->gate().budget()->held_by(sender);
    const std::uint64_t all = in_memory + shared.spools.bytes()->held_by(sender);
    if (in_memory <= space->gate().fair_amount() || all == space->memory().amount()) continue;
    const Yielder candidate{held, {all, space->since()}};
    if (Yielder& chosen = yielders[&space->gate()]; candidate.rank > chosen.rank) chosen = candidate;
  }
  for (const auto& [gate, yielder] : yielders) {
    if (!gate->settle_contest()) continue;
    yielder.held->connection->body_space()->revoke();
    connections.make_due(*yielder.held);
  }
}

}  // namespace dkv::http
