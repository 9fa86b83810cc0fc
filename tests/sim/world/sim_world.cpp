#include "tests/sim/world/sim_world.hpp"

#include <algorithm>
#include <cstdio>
#include <malloc.h>

#include "actors/member/member_actor.hpp"
#include "actors/runtime/request_thread.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kTurnCost = 5us;
constexpr Duration kHandOverMost = 50us;  // between threads of a node
constexpr std::uint64_t kPreemptionsPerMillion = 20'000;
constexpr Duration kLongestPreemption = 2ms;
constexpr std::size_t kBurst = 256;
constexpr std::size_t kMaxAlarms = 100;
constexpr Duration kYearsSince1970 = 500'000h;
}  // namespace

OperationResult single_result(const rpc::Reply& reply) {
  if (const auto* error = std::get_if<Error>(&reply.body))
    return OperationResult::failed(error->code, error->message);
  return std::get<std::vector<OperationResult>>(reply.body).at(0);
}

OperationResult outcome_of(const rpc::Reply& reply) {
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results == nullptr) return single_result(reply);
  const auto failed = std::ranges::find_if(*results, [](const OperationResult& result) {
    return !is_answer(result.code) && result.code != Errc::aborted;
  });
  if (failed != results->end()) return *failed;
  return results->front().code == Errc::aborted ? results->front() : OperationResult{};
}

MemberStatus status_of(Actor& member, TimePoint now) {
  Effects said;
  member.on_message({{}, {}, StatusQuery{}}, now, said);
  return std::get<StatusReport>(said.sends.at(0).second).status;
}

SimWorld::SimWorld(std::uint64_t seed, TopologyPtr topology, NodeOptions options, Assemble assemble)
    : random_(seed),
      scheduler_(~seed),
      topology_(std::move(topology)),
      options_(options),
      assemble_(std::move(assemble)) {
  // Restarts free and allocate memtables all the time. Keeping that memory saves a sixth of a run.
  ::mallopt(M_TRIM_THRESHOLD, 1 << 30);
  ::mallopt(M_MMAP_THRESHOLD, 32 << 20);
  now_ = TimePoint{} + 1s;
  everyone_ = *topology_;
  for (const NodeInfo& node : topology_->nodes) nodes_[node.id];
}

// ---- processes

void SimWorld::start_all() {
  for (const auto& [id, node] : nodes_) {
    if (!node.up && !is_removed(id)) start(id);
  }
}

bool SimWorld::is_removed(NodeId id) const {
  const TopologyPtr& told = nodes_.at(id).told;
  return told != nullptr && told->find_node(id) == nullptr;
}

void SimWorld::start(NodeId id) {
  Node& node = nodes_.at(id);
  DKV_ASSERT(!node.up && !is_removed(id));
  if (is_absent(id, Absence::down) || is_absent(id, Absence::frozen)) return;
  node.up = true;
  log(id, "(starts)");
  ++node.generation;
  node.frozen_until = node.paused_until = {};
  set_clock(node);
  NodeOptions options = options_;
  options.process = random_.next();
  options.threads = 1 + scheduler_.below(most_threads_);
  options.place_copy = [this, count = options.threads](const ShardInfo&) { return scheduler_.below(count); };
  options.verdicts = std::make_shared<NodeVerdicts>();
  options.rounds = std::make_shared<std::vector<CommitRound>>(options.threads);
  options.primary.quotas.ledger = make_quota_ledger();
  options.machine = machine_time(node);
  options.copy.ledger = std::make_shared<DiskLedger>();
  options.crash_loop = node.crashes >= kCrashLoop;
  options.scrub.turns = std::make_shared<ScrubTurns>();
  options.track_health = [this, id](const ShardInfo& shard) { return track_health(id, shard.id); };
  options.open_clock = [this, &node](const ShardInfo& shard) {
    const auto save = [this, &node, copy = shard.id] {
      ShardClock& clock = *node.clocks.at(copy);
      node.kept_times[copy] = clock.to_keep(std::nullopt, machine_time(node));
      clock.note_saved();
    };
    return node.clocks[shard.id] =
               std::make_shared<ShardClock>(node.kept_times[shard.id], machine_time(node), save);
  };
  options.copy_sizes = [this, id] { return copy_sizes(id); };
  node.started_at = now_;
  node.options = options;
  const auto open_keeper = [&]() -> Result<std::unique_ptr<Disk>> {
    Platter& platter = node.folders[ShardId{}].platter;
    platter.sync_fails = false;
    return std::unique_ptr<Disk>(std::make_unique<SimDisk>(platter, watch_, random_));
  };
  // The file's topology counts until a command has changed the layout.
  const TopologyPtr begins = node.told && node.told->is_changed() ? node.told : topology_;
  auto placed = assemble_(*begins, id, options, storage_of(id), open_keeper);
  DKV_ASSERT(placed.has_value());
  place(id, std::move(*placed));
  for (std::size_t i = 0; i < options.threads; ++i) {
    node.threads[request_thread_name(i)].serves_requests = true;
    deliver({router_address(id, i), router_address(id, i), TopologyChanged{begins}});
  }
  keep_times(id, node.generation);
}

void SimWorld::place(NodeId id, std::vector<PlacedActor> actors) {
  Node& node = nodes_.at(id);
  for (auto& [shard, folder] : node.folders) {
    folder.platter.volume = node.volume;
    if (folder.store) folder.store->mount(node.volume);
  }
  for (PlacedActor& one : actors) {
    Thread& thread = node.threads[one.thread];
    node.thread_of[one.address] = &thread;
    thread.actors.emplace_back(one.address, one.actor.get());
    thread.starting.push_back(one.address);
    node.actors[one.address] = std::move(one.actor);
  }
  for (auto& [name, thread] : node.threads) {
    if (!thread.starting.empty()) schedule_turn(id, thread, now_);
  }
}

bool SimWorld::is_known(NodeId to, NodeId from) const {
  if (!nodes_.contains(to)) return false;  // it is about to be added
  const TopologyPtr& told = nodes_.at(to).told;
  return told == nullptr || !told->is_changed() || told->find_node(from) != nullptr;
}

void SimWorld::crash(NodeId id) {
  Node& node = nodes_.at(id);
  if (!node.up) return;
  node.up = false;
  log(id, "(ends)");
  node.crashes = now_ - node.started_at < kSteadyTime ? node.crashes + 1 : 0;
  ++node.generation;
  node.actors.clear();
  node.thread_of.clear();
  node.threads.clear();
  node.waiting.clear();
  node.healths.clear();
  node.disk_faults.clear();
  node.lost_probes_to.clear();
  for (auto& [shard, folder] : node.folders) folder.platter.lose_power(now_, random_);
  std::erase_if(subscriptions_, [&](const auto& entry) { return entry.first.first.node == id; });
  mix(id.value);
}

void SimWorld::freeze(NodeId id, TimePoint until) { nodes_.at(id).frozen_until = until; }

void SimWorld::pause_some_thread(NodeId id, TimePoint until) {
  Node& node = nodes_.at(id);
  if (!node.up) return;
  Thread& thread = node.threads.at(request_thread_name(scheduler_.below(node.options.threads)));
  thread.busy_until = std::max(thread.busy_until, until);
  node.paused_until = std::max(node.paused_until, until);
}

// ---- folders

OpenStorage SimWorld::storage_of(NodeId id) {
  return [this, id](const ShardInfo& shard) -> Result<MemberStorage> {
    Node& node = nodes_.at(id);
    if (is_damaged(id, shard.id) && store_of(id, shard.id)->damage()->is_unopenable) {
      watch_reads(id, shard.id);
      return store_of(id, shard.id)->meet_damage();
    }
    return open_folder(node.folders[shard.id]);
  };
}

/// One of which a part is missing is of no use, and begins as a new one: gateway/server/node sees to that in the
/// same way. A log has no file before its first event.
MemberStorage SimWorld::open_folder(Folder& folder) {
  if (!folder.store || (folder.platter.files.empty() && folder.store->reached() != Position{})) {
    folder = {
        {}, std::make_shared<SimStore>(random_, watch_, checkpoint_faults_, read_costs_), random_.next() | 1};
  }
  return {std::make_unique<SimDisk>(folder.platter, watch_, random_), folder.store, folder.incarnation};
}

void SimWorld::wipe(NodeId id) {
  wipe_members(id);
  nodes_.at(id).folders.clear();
}

void SimWorld::wipe_members(NodeId id) {
  Node& node = nodes_.at(id);
  DKV_ASSERT(!node.up);
  has_lost_folders_ = true;
  std::erase_if(node.folders, [](const auto& folder) { return folder.first != ShardId{}; });
  node.kept_times.clear();
}

Folders SimWorld::copy_of_folders(NodeId id) {
  Folders copy = nodes_.at(id).folders;
  for (auto& [shard, folder] : copy) {
    folder.platter.lose_power(now_, random_);
    folder.platter.capacity = SIZE_MAX;
    if (folder.store) folder.store = folder.store->copy();
  }
  return copy;
}

void SimWorld::put_back(NodeId id, ShardId shard, const Folders& copy) {
  Node& node = nodes_.at(id);
  DKV_ASSERT(!node.up);
  has_lost_folders_ = true;
  node.folders.erase(shard);
  const auto kept = copy.find(shard);
  if (kept == copy.end()) return;
  Folder folder = kept->second;
  if (folder.store) folder.store = folder.store->copy();  // it may be put back again
  node.folders.emplace(shard, std::move(folder));
}

MachineImage SimWorld::snapshot(NodeId id) {
  log(id, "(snapshot)");
  return {copy_of_folders(id), nodes_.at(id).told, nodes_.at(id).kept_times};
}

void SimWorld::roll_back(NodeId id, const MachineImage& image) {
  log(id, "(rolled back)");
  wipe(id);
  for (const auto& [shard, folder] : image.folders) put_back(id, shard, image.folders);
  nodes_.at(id).told = image.told;
  nodes_.at(id).kept_times = image.kept_times;
}

void SimWorld::lose_log(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  DKV_ASSERT(!node.up);
  has_lost_folders_ = true;
  Folder& folder = node.folders[shard];
  if (!folder.platter.files.empty()) folder.store.reset();  // of no use without it
  folder.platter = {};
}

void SimWorld::lose_store(NodeId id, ShardId shard) {
  Node& node = nodes_.at(id);
  DKV_ASSERT(!node.up);
  has_lost_folders_ = true;
  node.folders[shard].store.reset();
}

void SimWorld::cut(NodeId from, NodeId to, bool is_cut) {
  is_cut ? static_cast<void>(cuts_.insert({from, to})) : static_cast<void>(cuts_.erase({from, to}));
}

bool SimWorld::is_link_cut(NodeId from, NodeId to) const {
  return cuts_.contains({from, to}) || is_absent(from, Absence::mute) || is_absent(to, Absence::deaf);
}

void SimWorld::limit_disks(NodeId id, std::size_t room) {
  for (auto& [shard, folder] : nodes_.at(id).folders) folder.platter.capacity = folder.platter.size() + room;
}

Volume& SimWorld::mount(NodeId id, std::uint64_t bytes) {
  Node& node = nodes_.at(id);
  const auto node_bytes = [&node] {
    std::uint64_t used = 0;
    for (auto& [shard, folder] : node.folders)
      used += folder.platter.size() + (folder.store ? folder.store->bytes() : 0);
    return used;
  };
  node.volume = std::make_shared<Volume>(Volume{bytes, node_bytes});
  return *node.volume;
}

void SimWorld::unlimit_disks(NodeId id) {
  if (is_absent(id, Absence::full)) return;
  if (const auto& volume = nodes_.at(id).volume) volume->capacity = std::uint64_t{1} << 40;
  for (auto& [shard, folder] : nodes_.at(id).folders) folder.platter.capacity = SIZE_MAX;
}

void SimWorld::heal(std::map<NodeId, Absence> absent) {
  for (const auto& [id, how] : std::exchange(absent_, std::move(absent))) {
    freeze(id, now_);
    for (auto& [name, thread] : nodes_.at(id).threads) schedule_turn(id, thread, now_);
  }
  faults_ = {};
  interceptor_ = {};
  cuts_.clear();
  delays_.clear();
  for (auto& [id, node] : nodes_) node.sickness = {};
  for (const auto& [id, node] : nodes_) unlimit_disks(id);
  start_all();
  for (const auto& [id, how] : absent_) {
    log(id, "(stays away)");
    if (how == Absence::down) crash(id);
    if (how == Absence::frozen) freeze(id, now_ + 24h);
    if (how == Absence::full) limit_disks(id, 0);
  }
}

Actor* SimWorld::actor(const Address& address) {
  Node& node = nodes_.at(address.node);
  const auto found = node.actors.find(address);
  return found == node.actors.end() ? nullptr : found->second.get();
}

// ---- time

TimePoint SimWorld::local_time(const Node& node) const {
  const Duration since = now_ - node.clock_set;
  const auto ns = since.count();
  return node.clock_at + since +
         Duration{ns / 1'000'000 * node.clock_ppm + ns % 1'000'000 * node.clock_ppm / 1'000'000};
}

/// Not before its clock shows that.
TimePoint SimWorld::true_time(const Node& node, TimePoint local) const {
  if (local == kNever) return kNever;
  const Duration shown = local - node.clock_at;
  if (node.clock_ppm == 0) return node.clock_set + shown;
  const double since = static_cast<double>(shown.count()) / (1 + static_cast<double>(node.clock_ppm) / 1e6);
  return node.clock_set + Duration{static_cast<Duration::rep>(since) + 2};  // past what was rounded off
}

void SimWorld::set_clock(Node& node) {
  // How long a machine was off only its system clock can tell, by what it said when it was last looked at.
  const bool may_boot = drift_ppm_ != 0 && node.time_kept >= node.system_set;
  if (node.boots > 0 && (!may_boot || random_.chance(500'000))) return;
  ++node.boots;
  node.booted_at = now_;
  if (drift_ppm_ == 0) return;
  node.clock_set = now_;
  node.clock_at = TimePoint{} + random_.between(Duration{1s}, Duration{3600s});
  node.clock_ppm =
      static_cast<std::int64_t>(random_.below(2 * drift_ppm_ + 1)) - static_cast<std::int64_t>(drift_ppm_);
}

MachineTime SimWorld::machine_time(const Node& node) const {
  return {std::to_string(node.boots), local_time(node),
          kYearsSince1970 + now_.time_since_epoch() + node.system_off};
}

void SimWorld::set_system_clock(NodeId id, Duration off_by) {
  Node& node = nodes_.at(id);
  if (node.time_kept < node.booted_at) return;  // or nothing would tell how long it was off
  node.system_off = off_by;
  node.system_set = now_;
}

/// What the product's process does beside its actors, every second.
void SimWorld::keep_times(NodeId id, std::uint64_t generation) {
  Node& node = nodes_.at(id);
  if (node.generation != generation) return;
  if (node.frozen_until <= now_) {
    const bool all_known = std::all_of(node.clocks.begin(), node.clocks.end(),
                                       [](const auto& one) { return one.second->is_known(); });
    if (all_known) node.time_kept = now_;
    tend_probes(id);
    for (const auto& [shard, clock] : node.clocks) {
      auto& kept = node.kept_times[shard];
      if (const auto next = clock->to_keep(kept, machine_time(node))) kept = next;
      if (kept) clock->note_saved();
    }
  }
  review_disk_faults(id);
  tend_repairs(id);
  at(now_ + 1s, [this, id, generation] { keep_times(id, generation); });
}

void SimWorld::at(TimePoint time, std::function<void()> what) {
  events_.push({std::max(time, now_), next_order_++, std::move(what)});
}

void SimWorld::run_until(TimePoint until) {
  for (;;) {
    if (!turns_.empty() && (events_.empty() || std::tie(events_.top().at, events_.top().order) >
                                                   std::tie(turns_.top().at, turns_.top().order))) {
      const Turn turn = turns_.top();
      if (turn.at > until) break;
      turns_.pop();
      now_ = turn.at;
      begin_turn(turn);
      continue;
    }
    if (events_.empty() || events_.top().at > until) break;
    // The queue gives const access only; the event is taken out before it runs.
    Event event = std::move(const_cast<Event&>(events_.top()));
    events_.pop();
    now_ = event.at;
    event.what();
  }
  now_ = until;
}

// ---- turns

void SimWorld::deliver(Envelope envelope) {
  Node& node = nodes_.at(envelope.to.node);
  const auto found = node.thread_of.find(envelope.to);
  if (found == node.thread_of.end()) return;
  const NodeId id = envelope.to.node;
  found->second->inbox.push_back(std::move(envelope));
  schedule_turn(id, *found->second, now_);
}

void SimWorld::schedule_turn(NodeId id, Thread& thread, TimePoint at) {
  const Node& node = nodes_.at(id);
  at = std::max({at, now_, thread.busy_until, node.frozen_until});
  if (thread.turn_at <= at) return;
  thread.turn_at = at;
  turns_.push({at, next_order_++, id, node.generation, &thread});
}

/// Usually zero. A request thread may fall behind the others before a turn, or between two of its messages.
Duration SimWorld::preemption(const Node& node, const Thread& thread) {
  if (!thread.serves_requests || node.options.threads == 1 || !scheduler_.chance(kPreemptionsPerMillion))
    return {};
  return scheduler_.between(kTurnCost, kLongestPreemption);
}

void SimWorld::begin_turn(const Turn& turn) {
  const Node& node = nodes_.at(turn.node);
  if (node.generation != turn.generation || turn.thread->turn_at != turn.at) return;
  const TimePoint begins =
      std::max({now_ + preemption(node, *turn.thread), node.frozen_until, turn.thread->busy_until});
  if (begins > now_) {
    turn.thread->turn_at = kNever;
    if (node.frozen_until <= now_) turn.thread->busy_until = begins;
    return schedule_turn(turn.node, *turn.thread, begins);
  }
  take_turn(turn.node, *turn.thread);
}

void SimWorld::take_turn(NodeId id, Thread& thread) {
  Node& node = nodes_.at(id);
  thread.turn_at = kNever;
  watch_ = {now_, kTurnCost, node.sickness};
  read_costs_.is_main_thread = read_costs_.usual != Duration{} && thread.serves_requests;
  const TimePoint local = local_time(node);
  Effects effects;
  std::vector<std::pair<Address, Actor*>> touched;
  const auto touch = [&](const Address& address) {
    const auto is_it = [&](const auto& one) { return one.first == address; };
    const auto found = std::find_if(touched.begin(), touched.end(), is_it);
    if (found != touched.end()) return found->second;
    return touched.emplace_back(*std::find_if(thread.actors.begin(), thread.actors.end(), is_it)).second;
  };
  for (const Address& address : std::exchange(thread.starting, {})) {
    touch(address)->on_start(local, effects);
    carry_out(id, address, thread, effects);
  }
  for (const auto& [address, actor] : thread.actors) {
    if (actor->wake_at() > local) continue;
    touch(address)->on_wake(local, effects);
    carry_out(id, address, thread, effects);
  }
  for (std::size_t i = 0; i < kBurst && !thread.inbox.empty(); ++i) {
    Envelope envelope = std::move(thread.inbox.front());
    thread.inbox.pop_front();
    trace(envelope);
    const Address to = envelope.to;
    touch(to)->on_message(std::move(envelope), local, effects);
    carry_out(id, to, thread, effects);
  }
  for (const auto& [address, actor] : touched) {
    actor->on_turn_end(local, effects);
    carry_out(id, address, thread, effects);
  }
  read_costs_.is_main_thread = false;
  thread.busy_until = now_ + watch_.spent;
  TimePoint next = thread.inbox.empty() ? kNever : thread.busy_until;
  for (const auto& [address, actor] : thread.actors) next = std::min(next, true_time(node, actor->wake_at()));
  if (next != kNever) schedule_turn(id, thread, next);
}

/// What a turn sends leaves when the turn is over: after what it waited for.
void SimWorld::carry_out(NodeId id, const Address& from, Thread& thread, Effects& effects) {
  Node& node = nodes_.at(id);
  for (auto& [to, message] : effects.sends) {
    const TimePoint leaves = now_ + watch_.spent;
    if (on_release_ && to == router_address(id, 0) && std::holds_alternative<Stopping>(message))
      on_release_(from);
    if (const auto* news = std::get_if<WatchNews>(&message)) {
      if (on_news_) on_news_(id, *news);
    } else if (to.role == Role::world) {
      if (const auto* changed = std::get_if<TopologyChanged>(&message)) follow(id, changed->topology);
    } else if (to.role == Role::client) {
      auto& reply = std::get<ClientReply>(message);
      const auto waiting = node.waiting.find(reply.call->origin.connection);
      if (waiting == node.waiting.end()) continue;
      this->at(leaves, [this, id, generation = node.generation, done = std::move(waiting->second),
                        answer = std::move(reply.call->reply)] {
        if (nodes_.at(id).generation == generation) done(answer);
      });
      node.waiting.erase(waiting);
    } else if (to.node != id) {
      send_over_network(from, to, std::move(message));
    } else if (const auto found = node.thread_of.find(to);
               found != node.thread_of.end() && found->second == &thread) {
      thread.inbox.push_back({from, to, std::move(message)});
    } else {
      // In order: a later hand-over between the same two never overtakes. The queue keeps insertion order
      // for equal times, so the delay depends on the time alone.
      const TimePoint arrives = leaves + kHandOverMost;
      auto envelope = std::make_shared<Envelope>(Envelope{from, to, std::move(message)});
      this->at(arrives, [this, envelope, generation = node.generation] {
        if (nodes_.at(envelope->to.node).generation == generation) deliver(std::move(*envelope));
      });
      watch_.spent += preemption(node, thread);
    }
  }
  for (const FrameBytes& frame : effects.publications) publish(from, frame);
  for (const NodeId publisher : effects.subscriptions) {
    Subscription& subscription = subscriptions_[{from, publisher}];
    subscription.subscriber_generation = node.generation;
    connect_subscription({from, publisher}, subscription);
  }
  for (const Effects::LogLine& line : effects.lines) {
    log(id, line.text);
    if (line.level == LogLevel::info || alarms_.size() >= kMaxAlarms) continue;
    alarms_.push_back("node " + std::to_string(id.value) + ": " + line.text);
  }
  effects.clear();
}

// ---- network

std::optional<Duration> SimWorld::time_on_links(NodeId from, NodeId to, std::size_t bytes) {
  constexpr Duration kLongestQueue = 2s;
  Duration total = retransmission_time(from);
  for (const NodeId id : {from, to}) {
    Node& node = nodes_.at(id);
    if (bytes > node.sickness.largest_message) return std::nullopt;
    if (node.sickness.time_per_byte == Duration{}) continue;
    TimePoint& free_at = id == from ? node.sends_from : node.receives_from;
    if (free_at > now_ + kLongestQueue) return std::nullopt;
    free_at = std::max(free_at, now_) + static_cast<Duration::rep>(bytes) * node.sickness.time_per_byte;
    total += free_at - now_;
  }
  return total;
}

template <class Deliver>
void SimWorld::through_network(NodeId from, NodeId to, std::size_t bytes, Deliver deliver_one) {
  if (is_link_cut(from, to) || random_.chance(faults_.drop_per_million)) return;
  const auto on_links = time_on_links(from, to, bytes);
  if (!on_links) return;
  // A node that crashes while a turn waits for its disk has not sent that turn's messages.
  std::shared_ptr<bool> was_sent;
  if (watch_.spent > kTurnCost) {
    was_sent = std::make_shared<bool>(false);
    this->at(now_ + watch_.spent, [this, from, was_sent, generation = nodes_.at(from).generation] {
      *was_sent = nodes_.at(from).generation == generation;
    });
  }
  const int copies = random_.chance(faults_.duplicate_per_million) ? 2 : 1;
  for (int i = 0; i < copies; ++i) {
    const Duration most = random_.chance(faults_.slow_per_million) ? faults_.slow_most : faults_.usual_most;
    const auto extra = delays_.find({from, to});
    const Duration later = extra == delays_.end() ? Duration{} : extra->second;
    const bool corrupt = faults_.corrupt_per_million > 0 && random_.chance(faults_.corrupt_per_million);
    this->at(now_ + watch_.spent + later + *on_links + random_.between(Duration{50us}, most),
             [deliver_one, corrupt, was_sent] {
               if (!was_sent || *was_sent) deliver_one(corrupt);
             });
  }
}

std::string SimWorld::with_flipped_bit(std::string bytes) {
  const std::uint64_t bit = random_.below(8 * bytes.size());
  bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
  return bytes;
}

void SimWorld::send_over_network(const Address& from, const Address& to, Message message) {
  // As on the peer port, only a chosen topology is taken from an unknown node.
  const bool is_topology = std::holds_alternative<peer::RegisterChosen>(message) && nodes_.contains(to.node);
  if (!is_topology && !is_known(to.node, from.node)) return;
  peer::Message sent{from.node, topology_->id, {}};
  std::visit(
      [&](auto& body) {
        if constexpr (std::is_constructible_v<peer::Body, decltype(body)>) {
          sent.body = std::move(body);
        } else {
          detail::assertion_failed("a message between nodes has an encoding", __FILE__, __LINE__);
        }
      },
      message);
  const auto bytes = std::make_shared<const std::string>(peer::encode(sent));
  through_network(from.node, to.node, bytes->size(), [this, from, to, bytes](bool corrupt) {
    auto received = peer::decode(corrupt ? with_flipped_bit(*bytes) : *bytes);
    DKV_ASSERT(received.has_value() != corrupt);
    if (corrupt || (to.role == Role::registrar && now_ < nodes_.at(to.node).uninformed_until)) return;
    if (!interceptor_) return receive(from, to, std::move(received->body));
    interceptor_(from, received->body, [this, from, to, body = received->body] { receive(from, to, body); });
  });
}

void SimWorld::receive(const Address& from, const Address& to, peer::Body received) {
  std::visit(
      [&](auto& body) {
        if constexpr (std::is_constructible_v<Message, decltype(std::move(body))>)
          deliver({from, to, std::move(body)});
      },
      received);
}

void SimWorld::connect_subscription(const std::pair<Address, NodeId>& key, Subscription& subscription) {
  subscription.publisher_generation = nodes_.at(key.second).generation;
  // A slow joiner: what is published before is not sent.
  subscription.connected_at = now_ + random_.between(Duration{1ms}, Duration{300ms}) +
                              nodes_.at(key.first.node).sickness.subscribe_time;
}

void SimWorld::send_frame(const Address& from, const Address& to, const Subscription& subscription,
                          const FrameBytes& frame) {
  const auto send = [&](const FrameBytes& sent, const std::string& piece_header) {
    through_network(from.node, to.node, sent->size(), [=, this](bool corrupt) {
      if (nodes_.at(to.node).generation != subscription.subscriber_generation) return;
      auto bytes = corrupt ? std::make_shared<const std::string>(with_flipped_bit(*sent)) : sent;
      if (!piece_header.empty()) bytes = subscription.assembler->add(piece_header, *bytes);
      if (bytes) deliver({from, to, EventFrame{std::move(bytes)}});
    });
  };
  if (frame->size() <= faults_.piece_bytes) return send(frame, "");
  for (const FramePiece& piece : pieces_of_frame(*frame, faults_.piece_bytes))
    send(std::make_shared<const std::string>(piece.bytes), piece.header);
  send(announcement_of(frame), "");
}

void SimWorld::publish(const Address& from, const FrameBytes& frame) {
  for (auto& [key, subscription] : subscriptions_) {
    if (key.second != from.node || key.first.shard != from.shard) continue;
    if (subscription.publisher_generation != nodes_.at(from.node).generation)
      connect_subscription(key, subscription);
    if (subscription.connected_at > now_ || !is_known(key.first.node, from.node)) continue;
    send_frame(from, key.first, subscription, frame);
  }
  for (const Published& callback : on_publish_) callback(*decode_frame(*frame));
}

// ---- clients

SimWorld::Done SimWorld::reporting_writes(const rpc::Request& request, Done done) {
  std::map<std::size_t, std::string> written;
  for (std::size_t i = 0; i < request.operations.size(); ++i) {
    if (writes(request.operations[i])) written.emplace(i, request.operations[i].key);
  }
  return [this, keys = std::move(written), next = std::move(done)](rpc::Reply reply) {
    const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
    for (const auto& [index, key] : keys) {
      // An early answer has no versions.
      if (results != nullptr && results->at(index).code == Errc::ok &&
          results->at(index).version != Position{})
        on_acknowledged_(key, results->at(index).version);
    }
    next(std::move(reply));
  };
}

void SimWorld::ask(NodeId id, rpc::Request request, Done done) {
  if (on_acknowledged_) done = reporting_writes(request, std::move(done));
  Node& node = nodes_.at(id);
  if (!node.up) return;
  Origin origin{0, std::to_string(next_connection_++)};
  node.waiting[origin.connection] = std::move(done);
  origin.thread = static_cast<std::uint8_t>(scheduler_.below(node.options.threads));
  const Address router = router_address(id, origin.thread);
  deliver({{id, Role::client, {}}, router, ClientRequest{std::move(origin), std::move(request)}});
}

// ---- trace

void SimWorld::log(NodeId id, const std::string& text) const {
  if (!prints_log_) return;
  const double seconds = std::chrono::duration<double>(now_.time_since_epoch()).count();
  std::printf("%8.3f node %u: %s\n", seconds, id.value, text.c_str());
}

void SimWorld::mix(std::uint64_t value) { trace_hash_ = Random(trace_hash_ ^ value).next(); }

void SimWorld::trace(const Envelope& envelope) {
  if (observer_) observer_(envelope);
  mix(static_cast<std::uint64_t>(now_.time_since_epoch().count()));
  mix(std::uint64_t{envelope.to.node.value} << 32 | envelope.to.shard.value);
  mix(std::uint64_t{static_cast<std::uint8_t>(envelope.to.role)} << 32 | envelope.message.index());
  if (const auto* frame = std::get_if<EventFrame>(&envelope.message)) {
    for (const char byte : frame->bytes->substr(8, 12)) mix(static_cast<unsigned char>(byte));
  }
}

}  // namespace dkv::sim
