#include "tests/sim/clients/watchers.hpp"

#include <algorithm>

#include "actors/watch/token_positions.hpp"
#include "topology/lineage.hpp"
#include "topology/token_scope.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kLooksAfter = 300ms;
constexpr std::uint64_t kMovesPerMillion = 20'000;
}  // namespace

Watchers::Watchers(SimWorld& world, PrefixCheck& history, std::size_t count, std::uint64_t seed,
                   std::function<bool(ShardId)> may_lose, std::function<const Topology&()> newest,
                   std::function<void(std::string)> violated)
    : world_(world),
      history_(history),
      random_(seed ^ 0x3a7c4),
      may_lose_(std::move(may_lose)),
      newest_(std::move(newest)),
      violated_(std::move(violated)) {
  constexpr const char* kPrefixes[] = {"", "key-", "key-1", "count-", "{pair-1}"};
  for (std::size_t i = 0; i < count; ++i) {
    Watcher& watcher = watchers_.emplace_back();
    watcher.name = "watcher " + std::to_string(i);
    watcher.prefix = kPrefixes[i % std::size(kPrefixes)];
  }
  world_.on_news([this](NodeId node, const WatchNews& news) { take(node, news); });
  for (std::size_t i = 0; i < count; ++i) look_after(i);
}

/// Goes to another node when its own has ended, and now and then for no reason.
void Watchers::look_after(std::size_t index) {
  world_.at(world_.now() + random_.between(Duration{1ms}, kLooksAfter), [this, index] { look_after(index); });
  Watcher& watcher = watchers_[index];
  const bool has_node = watcher.node != NodeId{} && world_.is_up(watcher.node) &&
                        newest_().find_node(watcher.node) != nullptr &&
                        world_.generation(watcher.node) == watcher.generation;
  const bool is_paused = world_.now() < watcher.paused_until;
  if (has_node && !is_paused && !world_.is_absent(watcher.node) && !random_.chance(kMovesPerMillion)) return;
  if (has_node) {
    const Address to{watcher.node, Role::watcher, {}};
    world_.tell({watcher.node, Role::client, {}}, to, CloseWatch{watcher.watch});
  }
  watcher.node = {};
  if (is_paused) return;
  const auto& nodes = world_.topology().nodes;
  const NodeId node = nodes[random_.below(nodes.size())].id;
  if (!world_.is_up(node) || world_.is_absent(node) || newest_().find_node(node) == nullptr) return;
  watcher.node = node;
  watcher.generation = world_.generation(node);
  open(watcher);
}

void Watchers::open(Watcher& watcher) {
  watcher.watch = ++last_watch_;
  watcher.opened = false;
  if (watcher.first_opened_in == 0) {  // it has no resume token yet
    watcher.at.clear();
    watcher.versions.clear();
    watcher.applied.clear();
  }
  if (!watcher.at.empty()) ++resumed_;
  OpenWatch open{watcher.watch, {watcher.prefix}, {}};
  for (const auto& [shard, position] : watcher.at) open.from.emplace_back(shard, position);
  world_.tell({watcher.node, Role::client, {}}, {watcher.node, Role::watcher, {}}, std::move(open));
}

namespace {
/// A token without an event names a topology version. If a rebuilt register is lost before any log has an
/// epoch of it, the next one starts below that version.
bool is_of_lost_register(Position token, Position head) {
  return token.seq == Seq{} && token.epoch.value / kRestartStep > head.epoch.value / kRestartStep;
}
}  // namespace

void Watchers::take(NodeId node, const WatchNews& news) {
  for (Watcher& watcher : watchers_) {
    if (watcher.watch != news.watch || watcher.node != node) continue;
    switch (news.kind) {
      case WatchNews::Kind::opened:
        watcher.opened = true;
        for (const auto& [shard, position] : news.positions) watcher.at.try_emplace(shard, position);
        if (watcher.first_opened_in != 0) break;
        watcher.first_opened_in = newest_().version;
        reread(watcher);
        break;
      case WatchNews::Kind::progress:
        take_positions(watcher, news);
        break;
      case WatchNews::Kind::too_old:
      case WatchNews::Kind::diverged:
        take_gap(watcher, news);
        break;
      case WatchNews::Kind::events:
        take_events(watcher, news);
        take_positions(watcher, news);
        break;
    }
    if (news.bytes > 0) take_later(watcher, news.bytes);
  }
}

/// A token may pass changes only if a gap comes with it, or is pending in it.
void Watchers::take_positions(Watcher& watcher, const WatchNews& news) {
  const bool has_gap = news.kind == WatchNews::Kind::too_old || news.kind == WatchNews::Kind::diverged ||
                       std::ranges::any_of(news.positions, is_pending_gap, &ShardPositions::value_type::second);
  for (const auto& [shard, position] : news.positions) {
    const Position from = std::exchange(watcher.at[shard], position);
    if (is_pending_gap(position) && !is_pending_gap(from)) watcher.before_gap[shard] = from;
    // What was in a removed shard is part of the gap.
    const bool is_gone = watcher.last_gap_in != 0 && newest_().find_shard(shard) == nullptr;
    if (is_gone || has_gap) continue;
    if (auto problem = history_.problem_of(watcher.name, shard, watcher.prefix, from, {}, position);
        !problem.empty())
      violated_(std::move(problem));
  }
}

void Watchers::take_gap(Watcher& watcher, const WatchNews& news) {
  ++gaps_;
  const Position at = std::exchange(watcher.at[news.shard], news.upto);
  const Position from = is_pending_gap(at) ? watcher.before_gap[news.shard] : at;
  if (!may_lose_(news.shard) && !is_of_lost_register(from, news.upto)) {
    if (news.kind == WatchNews::Kind::diverged)
      violated_(watcher.name + " was told that " + to_string(from) + " is not in the history");
    if (news.upto < from && !is_boundary(from))
      violated_(watcher.name + " went back from " + to_string(from) + " to " + to_string(news.upto));
  }
  watcher.last_gap_in = newest_().version;
  take_positions(watcher, news);
  reread(watcher);
}

/// A read shows at least the changes up to the watch's positions. The copy ends stale if an event is older than
/// one of those, because the newer one never follows.
void Watchers::reread(Watcher& watcher) {
  watcher.applied.clear();
  for (const auto& [shard, position] : watcher.at) {
    if (shard == kTokenScopeShard || may_lose_(shard)) continue;
    history_.add_last_changes(shard, position, watcher.versions);
  }
}

void Watchers::take_events(Watcher& watcher, const WatchNews& news) {
  events_ += news.events.size();
  if (!history_.ends_frame(news.shard, news.upto))
    violated_(watcher.name + " got a group of events that ends within a frame, at " + to_string(news.upto));
  // Where it began is told when it is opened; what is told before that follows it. A shard that is added
  // later is told from its first event.
  const auto known = watcher.at.find(news.shard);
  Position from;
  if (known != watcher.at.end()) {
    from = known->second;
  } else if (!watcher.opened) {
    from = history_.before(news.shard, news.events.front().position);
  }
  if (auto problem =
          history_.problem_of(watcher.name, news.shard, watcher.prefix, from, news.events, news.upto);
      !problem.empty())
    violated_(std::move(problem));
  watcher.at[news.shard] = news.upto;
  // Also where a key has gone to another shard.
  for (const WatchedEvent& event : news.events) {
    Position& version = watcher.versions[std::string(event.key)];
    if (event.position <= version && !may_lose_(news.shard)) {
      violated_(watcher.name + " was told of " + std::string(event.key) + " in version " +
                to_string(event.position) + " after it had seen or read " + to_string(version));
    }
    version = event.position;
    watcher.applied[std::string(event.key)] = event.type == EventType::put ? event.position : Position{};
  }
}

void Watchers::take_later(const Watcher& watcher, std::uint64_t bytes) {
  const Address from{watcher.node, Role::client, {}};
  const Address to{watcher.node, Role::watcher, {}};
  world_.at(world_.now() + random_.between(Duration{1ms}, Duration{2s}),
            [this, from, to, generation = watcher.generation, taken = WatchTaken{watcher.watch, bytes}] {
              if (world_.is_up(from.node) && world_.generation(from.node) == generation)
                world_.tell(from, to, taken);
            });
}

bool Watchers::have_reached(ShardId shard, Position event) const {
  return std::ranges::all_of(watchers_, [&](const Watcher& watcher) {
    return !watcher.prefix.empty() || (watcher.at.contains(shard) && watcher.at.at(shard) >= event);
  });
}

void Watchers::finish(ShardId shard, Position last) {
  for (const Watcher& watcher : watchers_) {
    if (!watcher.opened) {
      violated_(watcher.name + " has not begun in the end");
      continue;
    }
    const auto at = watcher.at.find(shard);
    const Position told = at == watcher.at.end() ? Position{} : at->second;
    if (auto problem = history_.problem_of(watcher.name, shard, watcher.prefix, told, {}, last);
        !problem.empty())
      violated_("in the end " + problem);
  }
}

void Watchers::finish_removed(const SlotsCame& move) {
  for (Watcher& watcher : watchers_) {
    const Position told = watcher.at[move.from];
    const bool is_excused =
        watcher.first_opened_in >= move.epoch.value || watcher.last_gap_in >= move.epoch.value;
    if (is_excused || told >= move.last) continue;
    if (auto problem = history_.problem_of(watcher.name, move.from, watcher.prefix, told, {}, move.last);
        !problem.empty())
      violated_("of a removed shard " + problem);
  }
}

void Watchers::finish_key(const std::string& key, Position version) {
  for (const Watcher& watcher : watchers_) {
    const auto applied = watcher.applied.find(key);
    if (applied != watcher.applied.end() && applied->second != version) {
      violated_("the copy of " + watcher.name + " ends with " + key + " in version " + to_string(applied->second) +
                ", and the store with " + to_string(version));
    }
  }
}

}  // namespace dkv::sim
