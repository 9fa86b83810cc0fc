#include "tests/sim/clients/watchers.hpp"

#include "topology/lineage.hpp"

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
    watcher.present.clear();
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
        if (watcher.first_opened_in == 0) watcher.first_opened_in = newest_().version;
        for (const auto& [shard, position] : news.positions) watcher.at.try_emplace(shard, position);
        break;
      case WatchNews::Kind::progress:
        for (const auto& [shard, position] : news.positions) {
          if (watcher.last_gap_in != 0 &&
              newest_().find_shard(shard) == nullptr) {  // what was there and is gone is part of the gap
            watcher.at[shard] = position;
            continue;
          }
          if (auto problem =
                  history_.problem_of(watcher.name, shard, watcher.prefix, watcher.at[shard], {}, position);
              !problem.empty())
            violated_(std::move(problem));
          watcher.at[shard] = position;
        }
        break;
      case WatchNews::Kind::too_old:
      case WatchNews::Kind::diverged:
        ++gaps_;
        if (news.kind == WatchNews::Kind::diverged && !may_lose_(news.shard) &&
            !is_of_lost_register(watcher.at[news.shard], news.upto)) {
          violated_(watcher.name + " was told that " + to_string(watcher.at[news.shard]) +
                    " is not in the history");
        }
        watcher.at[news.shard] = news.upto;
        watcher.last_gap_in = newest_().version;
        watcher.unordered_before = std::max(watcher.unordered_before, news.upto.epoch);
        watcher.versions.clear();
        break;
      case WatchNews::Kind::events:
        take_events(watcher, news);
        break;
    }
    if (news.bytes > 0) take_later(watcher, news.bytes);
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
    const bool is_ordered = event.position.epoch >= watcher.unordered_before && !may_lose_(news.shard);
    if (event.position <= version && is_ordered) {
      violated_(watcher.name + " was told of " + std::string(event.key) + " in version " +
                to_string(event.position) + " after " + to_string(version));
    }
    version = event.position;
    if (event.type == EventType::put) {
      watcher.present.emplace(event.key);
    } else {
      watcher.present.erase(std::string(event.key));
    }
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

void Watchers::finish_missing(const std::string& key) {
  for (const Watcher& watcher : watchers_) {
    if (watcher.last_gap_in == 0 && watcher.present.contains(key))
      violated_(watcher.name + " never saw the removal of " + key);
  }
}

}  // namespace dkv::sim
