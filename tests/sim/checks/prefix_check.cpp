#include "tests/sim/checks/prefix_check.hpp"

#include <algorithm>

#include "actors/watch/token_positions.hpp"
#include "messages/once.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv::sim {

std::string PrefixCheck::appended(ShardId shard, const FrameBytes& bytes) {
  const auto frame = decode_frame(*bytes);
  DKV_ASSERT(frame.has_value());
  auto& history = histories_[shard];
  Position prev = frame->prev;
  const auto first = history.find(prev);
  const Step* before = first == history.end() ? nullptr : &*first;
  std::string problem;
  for (const Event& event : frame->events) {
    const Position position{frame->epoch, Seq{prev.seq.value + 1}};
    const auto known = history.find(position);
    if (known != history.end() && !known->second.is(prev, event))
      problem = "two different events of shard " + std::to_string(shard.value) + " are both at " +
                to_string(position);
    const auto at = history.insert_or_assign(
        position,
        Change{prev, event.type, std::string(event.key), std::string(event.value), event.version, before});
    if (event.type == EventType::put && !is_reserved(event.key)) {
      keys_[shard].emplace(event.key);
      values_.insert_or_assign({std::string(event.key), at.first->second.version(position)}, event.value);
    }
    if (const auto release = release_in(event)) {
      std::uint64_t& end = released_[{release->client_id, release->first}];
      end = std::max(end, release->end);
    }
    before = &*at.first;
    prev = position;
  }
  frame_ends_.emplace(shard, prev);
  return problem;
}

PrefixCheck::Records PrefixCheck::records_at(ShardId shard, Position last) const {
  Records records;
  std::set<std::string_view> seen;
  for (const Step* step = &*histories_.at(shard).find(last); step != nullptr; step = step->second.before) {
    const Change& change = step->second;
    if (seen.insert(change.key).second && change.type == EventType::put)
      records[change.key] = {change.version(step->first), change.value};
  }
  return records;
}

void PrefixCheck::add_last_changes(ShardId shard, Position last, std::map<std::string, Position>& changes) const {
  const auto history = histories_.find(shard);
  if (history == histories_.end() || !history->second.contains(last)) return;
  for (const Step* step = &*history->second.find(last); step != nullptr; step = step->second.before) {
    const Change& change = step->second;
    if (change.moved != Position{} || is_reserved(change.key)) continue;
    Position& newest = changes[change.key];
    newest = std::max(newest, step->first);
  }
}

Position PrefixCheck::event_at(ShardId shard, Position last, Seq seq) const {
  const auto history = histories_.find(shard);
  while (last.seq > seq) {
    if (history == histories_.end()) return {};
    const auto change = history->second.find(last);
    if (change == history->second.end()) return {};
    last = change->second.prev;
  }
  return last.seq == seq ? last : Position{};
}

/// A client's ranges do not overlap, unless they begin with the same number.
bool PrefixCheck::is_released(std::string_view key) const {
  if (!is_outcome_key(key)) return false;
  const OnceId id = once_id_in(key);
  auto range = released_.upper_bound({id.client_id, id.number});
  if (range == released_.begin()) return false;
  --range;
  return range->first.first == id.client_id && id.number < range->second;
}

std::string PrefixCheck::problem_of(const std::string& name, ShardId shard, ShardCopy& copy) {
  const auto& history = histories_[shard];
  const Position last = copy.last();
  if (last != Position{}) shown_[shard].emplace(last, name);
  Follower& follower = followers_[name];
  // Back to where the copy was last seen, or to the beginning of its history.
  std::vector<std::pair<Position, const Change*>> since;
  for (Position at = last; at != follower.last && at != Position{};) {
    const auto change = history.find(at);
    if (change == history.end()) {
      return name + " is at " + to_string(last) + ", and so at " + to_string(at) +
             ", which no primary ever was";
    }
    since.emplace_back(at, &change->second);
    at = change->second.prev;
  }
  if (follower.last != Position{} && (since.empty() ? last : since.back().second->prev) != follower.last) {
    follower = {};
  }
  for (auto change = since.rbegin(); change != since.rend(); ++change) {
    const auto& [position, what] = *change;
    if (what->type == EventType::put) follower.records[what->key] = {what->version(position), what->value};
    if (what->type == EventType::remove) follower.records.erase(what->key);
    if (horizon_in({what->type, what->key, {}, 0, what->moved})) follower.has_horizon = true;
  }
  follower.last = last;
  Records found;
  const auto scanned = copy.records().scan("", [&](const RecordView& record) {
    found.emplace(record.key, Record{record.version, std::string(record.value)});
    return true;
  });
  if (!scanned) return name + " cannot be read: " + scanned.error().message;
  for (const auto& [key, record] : follower.records) {
    if (!is_outcome_key(key)) continue;
    if (const auto* held = copy.memtables().held_outcomes().find(key))
      found[key] = {held->version, held->value};
    if (is_released(key)) found.try_emplace(key, record);
  }
  // Each copy drops expired outcomes at its own checkpoints.
  if (follower.has_horizon)
    std::erase_if(follower.records,
                  [&](const auto& one) { return is_outcome_key(one.first) && !found.contains(one.first); });
  if (found == follower.records) return {};
  for (const auto& [key, record] : follower.records) {
    const auto at = found.find(key);
    if (at == found.end()) return name + " at " + to_string(last) + " misses " + key;
    if (at->second != record) return name + " at " + to_string(last) + " has another " + key;
  }
  return name + " at " + to_string(last) + " has a key that was deleted";
}

std::string PrefixCheck::problem_of(const std::string& name, ShardId shard, const std::string& prefix,
                                    Position from, const std::vector<WatchedEvent>& events, Position upto) {
  const auto& history = histories_[shard];
  const auto is_wanted = [&](const Change& what) {
    return what.type != EventType::epoch_start && what.key.starts_with(prefix) && !is_reserved(what.key) &&
           what.moved == Position{};
  };
  if (is_boundary(upto) && is_boundary(from) && events.empty()) {
    for (auto change = history.upper_bound(from); change != history.end() && change->first < upto; ++change) {
      if (is_wanted(change->second)) return name + " has slept through " + to_string(change->first);
    }
    return {};
  }
  if (upto != Position{}) shown_[shard].emplace(upto, name);
  auto told = events.rbegin();
  for (Position at = upto; is_boundary(from) ? at > from : at != from;) {
    const auto change = history.find(at);
    if (change == history.end() || at.seq < from.seq)
      return name + " was told of " + to_string(upto) + " after " + to_string(from) +
             ", which it does not follow";
    const Change& what = change->second;
    const bool concerns = is_wanted(what);
    const bool is_told = told != events.rend() && told->position == at;
    if (concerns != is_told)
      return name + (is_told ? " was told of " : " was not told of ") + to_string(at) + " of " + what.key;
    if (is_told && (told->type != what.type || told->key != what.key || told->value != what.value))
      return name + " was told something else of " + to_string(at);
    if (is_told) ++told;
    at = what.prev;
  }
  if (told == events.rend()) return {};
  return name + " was told of " + to_string(told->position) + " once more, or too late";
}

std::string PrefixCheck::problem_of(const std::string& name, ShardId shard, const KeyRange& range,
                                    const std::vector<rpc::ScanItem>& page, const SlotMap& owners,
                                    bool may_lose) {
  std::map<std::string_view, Position> found;
  Position newest;
  for (const rpc::ScanItem& item : page) {
    const Position at = event_of(shard, item, may_lose);
    if (at == Position{})
      return name + " has " + item.key + " = '" + item.value + "' of " + to_string(item.version) +
             ", which was never written";
    found.emplace(item.key, item.version);
    newest = std::max(newest, at);
  }
  if (page.empty()) return {};  // a shard begins empty
  if (!may_lose) shown_[shard].emplace(newest, name);
  const std::string problem = problem_of_moment(shard, range, found, newest, owners, may_lose);
  return problem.empty() ? problem : name + " " + problem;
}

/// The event that wrote it, or the first one that brought it from another shard; zero when there is none.
Position PrefixCheck::event_of(ShardId shard, const rpc::ScanItem& item, bool may_lose) const {
  const auto history = histories_.find(shard);
  if (history == histories_.end()) return {};
  const auto is_of = [&](const Step& step) {
    const Change& change = step.second;
    return change.type == EventType::put && change.key == item.key && change.value == item.value &&
           change.version(step.first) == item.version;
  };
  const auto own = history->second.find(item.version);
  if (own != history->second.end() && is_of(*own)) return own->first;
  Position first;
  for (const Step* at = &*history->second.rbegin(); at != nullptr; at = at->second.before) {
    if (is_of(*at)) first = at->first;
  }
  if (first != Position{} || !may_lose) return first;
  const auto lost = std::ranges::find_if(history->second, is_of);
  return lost == history->second.end() ? Position{} : lost->first;
}

namespace {
/// The first key in which a page is not what it should be.
std::string difference_of(const std::map<std::string_view, Position>& page,
                          const std::map<std::string_view, Position>& state) {
  for (const auto& [key, version] : state) {
    const auto found = page.find(key);
    if (found == page.end()) return std::string(key) + " was there";
    if (found->second != version) return std::string(key) + " was of " + to_string(version);
  }
  for (const auto& [key, version] : page) {
    if (!state.contains(key)) return std::string(key) + " was not there";
  }
  return {};
}
}  // namespace

/// Back from the newest event until it is known what each key of the range was at `newest`; and forward
/// again, for what is missing may have been removed since.
std::string PrefixCheck::problem_of_moment(ShardId shard, const KeyRange& range,
                                           const std::map<std::string_view, Position>& page, Position newest,
                                           const SlotMap& owners, bool may_lose) const {
  std::set<std::string_view> unknown;
  const auto& keys = keys_.at(shard);
  const auto is_here = [&](const std::string& key) { return owners[slot_of(key).value] == shard; };
  for (auto key = keys.lower_bound(range.low); key != keys.end() && holds(range, *key); ++key) {
    if (is_here(*key)) unknown.insert(*key);
  }
  std::vector<const Step*> steps;  // that concern the range
  bool is_in_history = false;
  const auto& history = histories_.at(shard);
  for (const Step* at = &*history.rbegin(); at != nullptr && !unknown.empty(); at = at->second.before) {
    const auto& [position, change] = *at;
    is_in_history = is_in_history || position == newest;
    if (change.type == EventType::epoch_start || is_reserved(change.key) || !holds(range, change.key) ||
        !is_here(change.key))
      continue;
    steps.push_back(at);
    if (position <= newest) unknown.erase(change.key);
  }
  if (!is_in_history)
    return may_lose ? "" : "has something of " + to_string(newest) + ", which is not in the history";
  std::map<std::string_view, Position> state;
  std::string difference;
  for (auto step = steps.rbegin();; ++step) {
    const bool is_last = step == steps.rend();
    if (is_last || (*step)->first > newest) {  // `newest` may be an event of no concern to the range
      if (state == page) return {};
      if (difference.empty()) difference = difference_of(page, state);
    }
    if (is_last) break;
    const auto& [position, change] = **step;
    if (change.type == EventType::put) state[change.key] = change.version(position);
    if (change.type == EventType::remove) state.erase(change.key);
  }
  return "is of no moment: at " + to_string(newest) + " " + difference;
}

void PrefixCheck::add_values(std::vector<rpc::ScanItem>& page) const {
  for (rpc::ScanItem& item : page) {
    const auto at = values_.find({item.key, item.version});
    if (at != values_.end()) item.value = at->second;
  }
}

std::string PrefixCheck::undone(ShardId shard, Position last) const {
  const auto shown = shown_.find(shard);
  const auto history = histories_.find(shard);
  if (shown == shown_.end() || history == histories_.end()) return {};
  std::map<Position, std::string> left = shown->second;
  for (Position at = last; at != Position{};) {
    left.erase(at);
    const auto change = history->second.find(at);
    if (change == history->second.end()) break;
    at = change->second.prev;
  }
  if (left.empty()) return {};
  return left.begin()->second + " has shown " + to_string(left.begin()->first) +
         ", which is not in the history up to " + to_string(last);
}

std::vector<const PrefixCheck::Step*> PrefixCheck::own_events(const std::map<ShardId, Position>& ends) const {
  std::vector<const Step*> events;
  for (const auto& [shard, history] : histories_) {
    // Of a shard that was removed all counts: its last event is known to nobody.
    const auto last = ends.find(shard);
    auto end = history.end();
    if (last != ends.end()) {
      end = history.find(last->second);
    } else if (!history.empty()) {
      --end;
    }
    for (const Step* at = end == history.end() ? nullptr : &*end; at; at = at->second.before) {
      if (at->second.moved == Position{}) events.push_back(at);
    }
  }
  return events;
}

linear::Writes PrefixCheck::writes(std::string_view prefix, const std::map<ShardId, Position>& ends) const {
  linear::Writes writes;
  for (const Step* step : own_events(ends)) {
    const auto& [position, change] = *step;
    if (!change.key.starts_with(prefix)) continue;
    writes[change.key].push_back(
        {position, change.type == EventType::put ? std::optional(change.value) : std::nullopt});
  }
  for (auto& [key, of_key] : writes) std::ranges::sort(of_key, {}, &linear::Write::version);
  return writes;
}

std::string PrefixCheck::copied_too_soon(const std::map<ShardId, Position>& ends) const {
  std::set<std::pair<std::string_view, Position>> written;
  for (const Step* step : own_events(ends)) {
    if (step->second.type == EventType::put) written.emplace(step->second.key, step->first);
  }
  for (const auto& [shard, history] : histories_) {
    for (const auto& [position, change] : history) {
      const bool is_copy = change.type == EventType::put && change.moved != Position{};
      if (is_copy && !written.contains({change.key, change.moved}))
        return "shard " + std::to_string(shard.value) + " has taken " + change.key + " of " +
               to_string(change.moved) + ", which was never committed";
    }
  }
  return {};
}

}  // namespace dkv::sim
