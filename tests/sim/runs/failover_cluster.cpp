#include "tests/sim/runs/failover_cluster.hpp"

#include <algorithm>
#include <array>

#include "tests/sim/checks/liveness_check.hpp"
#include "tests/sim/clients/quota_users.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kClientTimeout = 900ms;
constexpr Duration kLeaseCheckInterval = 3ms;
constexpr Duration kPrefixCheckInterval = 500ms;
constexpr Duration kBeginsWithin = 3s;
constexpr std::size_t kMovedBlock = 1024;  // slots that move together
constexpr Duration kHealthInterval = 1s;    // distrikvd's
constexpr Duration kRestartsAfter = 100ms;  // systemd does, unless it is told otherwise
constexpr std::size_t kMaxViolations = 20;
constexpr std::size_t kPairs = 4;
constexpr std::size_t kCounters = 3;
constexpr std::size_t kBrief = 2;
constexpr int kTriesForMovingKey = 32;
// How late a primary's clock may be, by what was on its way when it asked the one before, and by how it runs.
constexpr Duration kOverLate = 2s;
// A clock may run fast: by that in the time that a record lives.
constexpr Duration kOverEarly = 600ms;

std::string counter(std::size_t number) { return "count-" + std::to_string(number); }
/// A key whose records live for a short time.
std::string brief(std::size_t number) { return "brief-" + std::to_string(number); }
/// Two keys of a slot that are written as one.
std::array<std::string, 2> keys_of_pair(std::size_t pair) {
  const std::string tag = "{pair-" + std::to_string(pair) + "}";
  return {tag + "a", tag + "b"};
}
constexpr std::uint64_t kScanner = 500;      // the first of those who scan
constexpr std::uint64_t kOneClient = 1'000;  // the first of those that ask once
}  // namespace

FailoverCluster::FailoverCluster(std::uint64_t seed, TopologyPtr topology, const NodeOptions& options)
    : world_(seed, std::move(topology), options),
      kept_(world_, prefixes_),
      owners_(world_.topology().slots),
      began_(world_.now()) {
  for (const ShardInfo& shard : world_.topology().shards) guess_[shard.id] = shard.primary;
  world_.observe([this](const Envelope& envelope) { watch(envelope); });
  world_.on_release([this](const Address& member) { repairs_.on_release(member); });
  world_.on_rebuild([this](NodeId node, ShardId shard) {
    if (!repairs_.is_only_behind(node, shard)) ++result_.rebuilds;
    if (auto problem = repairs_.on_rebuild(node, shard); !problem.empty()) violated(std::move(problem));
  });
  check_leases();
  check_prefixes();
}

void FailoverCluster::violated(std::string what) {
  if (is_checking_ && result_.violations.size() < kMaxViolations)
    result_.violations.push_back(std::move(what));
}

void FailoverCluster::run_until(const std::string& what, Duration most, const std::function<bool()>& holds) {
  for (const TimePoint end = world_.now() + most; world_.now() < end; run_for(1ms)) {
    if (holds()) return;
  }
  violated("it did not come to this: " + what);
}

void FailoverCluster::watch(const Envelope& envelope) {
  if (auto problem = repairs_.observe(envelope); !problem.empty()) violated(std::move(problem));
  if (auto problem = healing_.observe(envelope); !problem.empty()) violated(std::move(problem));
  if (const auto* append = std::get_if<AppendFrame>(&envelope.message)) {
    if (auto problem = prefixes_.appended(envelope.to.shard, append->bytes); !problem.empty())
      violated(std::move(problem));
  } else if (const auto* synced = std::get_if<Durable>(&envelope.message)) {
    kept_.note_synced(envelope.to, synced->last);
  } else if (const auto* report = std::get_if<ControlReport>(&envelope.message)) {
    report_ = *report;
    if (report->code == Errc::ok && report->text.starts_with("handed over")) ++result_.hand_overs;
  } else if (std::holds_alternative<ForcePromotion>(envelope.message)) {
    was_forced_ = true;
  } else if (std::holds_alternative<BeginImport>(envelope.message)) {
    ++result_.copies;
  } else if (const auto* proposal = std::get_if<ProposeChange>(&envelope.message)) {
    kept_.asked_for(proposal->change);
  } else if (const auto* news = std::get_if<TopologyChanged>(&envelope.message);
             news != nullptr && envelope.to.role == Role::member) {
    kept_.look_at(envelope.to.node);  // it may be primary no longer
    kept_.learn(*news->topology);
    learn(news->topology);
  } else if (news != nullptr && envelope.from.role == Role::registrar) {
    learn(news->topology);  // a router, or a node without copies, may be the first to know
  } else if (const auto* settled = std::get_if<ChangeSettled>(&envelope.message);
             settled != nullptr && settled->topology) {
    learn(settled->topology);
  }
}

void FailoverCluster::learn(const TopologyPtr& topology) {
  if (!topologies_.emplace(topology->version, topology).second) return;
  const auto at = topologies_.find(topology->version);
  const SlotMap& before = at == topologies_.begin() ? world_.topology().slots : std::prev(at)->second->slots;
  result_.moves += std::next(at) == topologies_.end() && topology->slots != before;
}

// ---- processes and their folders

void FailoverCluster::crash(NodeId node) {
  kept_.look_at(node);
  world_.crash(node);
}

void FailoverCluster::damage(NodeId node, ShardId shard, const StoreDamage& damage) {
  ++result_.damaged;
  world_.store_of(node, shard)->set_damage(damage);
}

/// As distrikvd judges itself.
bool FailoverCluster::has_failed(NodeId node) {
  bool any = false;
  for (const ShardInfo& shard : world_.topology().shards) {
    MemberActor* one = member(node, shard.id);
    if (one == nullptr) continue;
    if (status_of(*one, world_.now_at(node)).state != "failed") return false;
    any = true;
  }
  return any && !world_.may_recover(node);
}

void FailoverCluster::supervise() {
  for (const NodeInfo& node : world_.topology().nodes) {
    if (world_.is_frozen(node.id) || !has_failed(node.id)) continue;
    crash(node.id);
    world_.at(world_.now() + kRestartsAfter, [this, id = node.id] {
      if (!world_.is_up(id) && !world_.is_removed(id)) world_.start(id);
    });
  }
  world_.at(world_.now() + kHealthInterval, [this] { supervise(); });
}

// ---- who has which part

MemberActor* FailoverCluster::member(NodeId node, ShardId shard) {
  return dynamic_cast<MemberActor*>(world_.actor({node, Role::member, shard}));
}

NodeId FailoverCluster::leader(ShardId shard) {
  for (const NodeInfo& node : world_.topology().nodes) {
    const MemberActor* one = member(node.id, shard);
    if (one != nullptr && one->holds_lease(world_.now_at(node.id))) return node.id;
  }
  return {};
}

TopologyPtr FailoverCluster::newest() {
  TopologyPtr newest;
  for (const NodeInfo& node : world_.topology().nodes) {
    for (const ShardInfo& shard : world_.topology().shards) {
      const MemberActor* one = member(node.id, shard.id);
      if (one == nullptr || !one->topology()) continue;
      if (!newest || one->topology()->version > newest->version) newest = one->topology();
    }
  }
  return newest ? newest : std::make_shared<const Topology>(world_.topology());
}

/// As far as clients know.
const ShardInfo& FailoverCluster::shard_of(std::string_view key) const {
  return *world_.topology().find_shard(owners_[slot_of(key).value]);
}

/// Acknowledged writes may be lost there: it is a cache, or an operator has forced it.
bool FailoverCluster::is_weak(ShardId shard) const {
  return lossy_.contains(shard) || world_.topology().find_shard(shard)->store == StoreKind::memory;
}

// ---- clients

void FailoverCluster::start_clients(std::size_t clients, std::size_t keys, TimePoint until) {
  keys_ = keys;
  clients_end_ = until;
  for (std::size_t client = 0; client < clients; ++client) schedule_client(client);
}

void FailoverCluster::schedule_client(std::size_t client) {
  if (client >= kOneClient) return;
  world_.at(world_.now() + random().between(Duration{5ms}, Duration{60ms}), [this, client] { act(client); });
}

void FailoverCluster::act(std::size_t client) {
  if (world_.now() >= clients_end_) return;
  const std::string key = "key-" + std::to_string(random().below(keys_));
  switch (random().below(20)) {
    case 18:
      return put_for_a_while(client, brief(random().below(kBrief)));
    case 19:
      return ask(client, Operation{OpCode::get, brief(random().below(kBrief)), {}});
    case 12:
      return write_pair(client);
    case 13:
      return read_pair(client);
    case 14:
    case 15:
      return ask(client, conditional(key, new_value()));
    case 16:
      return ask(client, Operation{OpCode::increment,
                                   counter(random().below(kCounters)),
                                   {},
                                   false,
                                   {},
                                   static_cast<std::int64_t>(random().below(5)) - 1});
    case 17:
      return ask(client, Operation{OpCode::get, counter(random().below(kCounters)), {}});
    case 0:
    case 1:
    case 2:
      return ask(client, Operation{OpCode::get, key, {}});
    case 3:
      return ask(client, Operation{OpCode::remove, key, {}});
    case 4:
    case 5:
      return read_at_replica(client, key);
    default:
      return ask(client, Operation{OpCode::put, key, new_value(), true});
  }
}

std::string FailoverCluster::new_value() { return "value-" + std::to_string(++written_); }

/// By what any client was last told of the key, so that it often holds.
Operation FailoverCluster::conditional(const std::string& key, const std::string& value) {
  using Kind = Condition::Kind;
  Operation operation{OpCode::put, key, value, true};
  switch (random().below(6)) {
    case 0:
      operation.condition = {Kind::missing};
      break;
    case 1:
      operation.condition = {Kind::exists};
      break;
    case 2:
      operation.code = OpCode::remove;
      [[fallthrough]];
    default:
      operation.condition = {Kind::version, told_[key]};
      break;
  }
  return operation;
}

void FailoverCluster::put_for_a_while(std::size_t client, const std::string& key) {
  const std::string value = new_value();
  Operation operation{OpCode::put, key, value, true};
  operation.ttl = {
      Ttl::Kind::limited,
      random().between(std::uint64_t{1}, std::uint64_t{random().chance(500'000) ? 3'000U : 20'000U})};
  ask(client, operation);
}

void FailoverCluster::put(NodeId node, const std::string& key, const std::string& value) {
  ask(kOneClient + ++written_, Operation{OpCode::put, key, value, true}, node);
}

std::string FailoverCluster::put_new_key(Duration ttl) {
  // It sorts before all other keys, so a move has usually copied past it.
  std::string key = "a-" + std::to_string(new_keys_.size());
  const TopologyPtr topology = newest();
  for (int tries = 0; tries < kTriesForMovingKey && topology->placement != 0; ++tries) {
    const std::string other = key + '-' + std::to_string(tries);
    if (topology->owner_of(other) == topology->goal[slot_of(other).value]) continue;
    key = other;
    break;
  }
  new_keys_.push_back(key);
  const std::string value = new_value();
  Operation operation{OpCode::put, key, value, true};
  if (ttl != Duration{}) operation.ttl = {Ttl::Kind::limited, in_ms(ttl)};
  ask(kOneClient + written_, operation, topology->find_shard(topology->owner_of(key))->primary);
  return key;
}

void FailoverCluster::get(NodeId node, const std::string& key) {
  ask(kOneClient + ++written_, Operation{OpCode::get, key, {}}, node);
}

void FailoverCluster::remove(NodeId node, const std::string& key) {
  ask(kOneClient + ++written_, Operation{OpCode::remove, key, {}}, node);
}

namespace {
/// Owns its key and value, which `operation` names.
rpc::Request request_for(std::uint64_t id, Operation operation) {
  const auto buffer = std::make_shared<std::pair<std::string, std::string>>(operation.key, operation.value);
  operation.key = buffer->first;
  operation.value = operation.code == OpCode::put ? std::string_view(buffer->second) : std::string_view();
  rpc::Request request;
  request.request_id = id;
  request.operations.push_back(operation);
  request.owner = buffer;
  return request;
}

/// Of a value that clients write: each has another one than the value before it, and some have none.
std::string_view type_for(std::string_view value) {
  constexpr std::array<std::string_view, 3> kTypes = {"", "text/a", "text/b"};
  return value.starts_with("value-") ? kTypes[static_cast<std::size_t>(value.back()) % kTypes.size()] : "";
}
}  // namespace

void FailoverCluster::add_type(rpc::Request& request) const {
  Operation& operation = request.operations.front();
  if (!has_types_) return;
  if (operation.code == OpCode::put) operation.content_type = type_for(operation.value);
  operation.tells_type = operation.code == OpCode::get;
}

void FailoverCluster::check_type(std::string_view key, const OperationResult& result) {
  if (!has_types_ || result.code != Errc::ok || result.value.empty()) return;
  const std::string_view type = result.content_type ? std::string_view(*result.content_type) : "";
  if (type != type_for(result.value))
    violated(std::string(key) + " held '" + result.value + "' with the type '" + std::string(type) + "'");
  if (!type.empty()) ++result_.types_read;
}

void FailoverCluster::ask(std::size_t client, const Operation& operation, std::optional<NodeId> at) {
  const std::string key(operation.key);
  const ShardId shard = shard_of(key).id;
  const std::size_t place = history_.size();
  rpc::Request request = request_for(++requests_, operation);
  add_type(request);
  if (operation.code == OpCode::put) weak_reads_.asked_to_put(key, std::string(operation.value));
  history_.push_back(linear::asked(static_cast<std::uint32_t>(client), request.operations[0], time()));
  if (operation.ttl.kind == Ttl::Kind::limited) ttls_[place] = std::chrono::milliseconds(operation.ttl.ms);
  auto open = std::make_shared<bool>(true);
  world_.ask(at.value_or(guess_[shard]), std::move(request),
             [this, client, open, place, shard](const rpc::Reply& reply) {
               if (!std::exchange(*open, false)) return;
               note(place, shard, single_result(reply));
               schedule_client(client);
             });
  world_.at(world_.now() + kClientTimeout, [this, client, open, shard] {
    if (!std::exchange(*open, false)) return;
    guess_again(shard);
    schedule_client(client);
  });
}

void FailoverCluster::note_place(std::string_view key, const OperationResult& result) {
  if (result.code != Errc::moved) return;
  owners_[slot_of(key).value] = result.moved->shard;
  guess_[result.moved->shard] = world_.topology().find_node(result.moved->node_name)->id;
}

void FailoverCluster::note(std::size_t place, ShardId shard, const OperationResult& result) {
  linear::Operation& call = history_[place];
  const bool has_begun = TimePoint{} + call.invoked > began_ + kBeginsWithin;
  if (has_begun) result_.longest_wait = std::max<Duration>(result_.longest_wait, time() - call.invoked);
  note_place(call.key, result);
  linear::answered(call, result, true, time());
  if (const auto ttl = ttls_.find(place); ttl != ttls_.end() && call.outcome == linear::Outcome::ok)
    over_by_[call.value] = time() + ttl->second + kOverLate;
  if (result.version != Position{}) told_[call.key] = result.version;
  if (call.code == OpCode::get && result.code == Errc::ok) note_late_read(call);
  if (call.code == OpCode::get) check_type(call.key, result);
  if (result.code == Errc::unavailable || result.code == Errc::unknown_outcome) {
    result_.refusals += has_begun;
    result_.unknown_outcomes += result.code == Errc::unknown_outcome;
    guess_again(shard);
  } else if (result.code == Errc::disk_full) {
    ++result_.refused_for_room;
  } else if (call.code != OpCode::get && result.code == Errc::ok) {
    ++result_.acknowledged_writes;
    result_.conditions_held += call.condition != Condition{};
  } else if (result.code == Errc::condition_failed) {
    ++result_.conditions_failed;
  } else if (call.code == OpCode::get && (result.code == Errc::ok || result.code == Errc::not_found)) {
    ++result_.reads;
    if (is_weak(shard) && call.key.starts_with("key-"))
      note_weak_read("reader " + std::to_string(place), call.key, result);
  }
}

/// Whoever reads what should have been gone for long.
void FailoverCluster::note_late_read(const linear::Operation& read) {
  const auto over = over_by_.find(read.found);
  if (over != over_by_.end() && read.invoked > over->second)
    violated(read.key + " still held '" + read.found + "' long after its time");
}

/// Of a put whose record lives for a while: what expiry may do to it, as somebody's delete that may happen at
/// any time from then on.
void FailoverCluster::add_expiries() {
  for (const auto& [place, ttl] : ttls_) {
    const linear::Operation put = history_[place];
    if (put.outcome != linear::Outcome::ok && put.outcome != linear::Outcome::unknown) continue;
    const Operation remove{OpCode::remove, put.key, {}};
    linear::Operation expiry =
        linear::asked(put.client, remove, put.invoked + std::max(ttl - kOverEarly, Duration{}));
    if (put.version) expiry.condition = {Condition::Kind::version, *put.version};
    history_.push_back(std::move(expiry));
  }
}

/// Any copy, also one that leads: something that was written and, at one process in one part, never older
/// than what that has shown before.
void FailoverCluster::read_at_replica(std::size_t client, const std::string& key) {
  const ShardInfo& shard = shard_of(key);
  const std::size_t place = random().below(shard.replicas.size() + 1);
  const NodeId node = place == 0 ? shard.primary : shard.replicas[place - 1];
  const auto name = [this, node, id = shard.id] {
    const MemberActor* one = member(node, id);
    return "replica " + std::to_string(node.value) + ", process " + std::to_string(world_.generation(node)) +
           "." + std::to_string(world_.reopenings(node)) + ", folder " +
           std::to_string(one == nullptr ? 0 : one->incarnation()) + ", part " +
           std::to_string(one == nullptr ? 0
                                         : one->demotions() + (one->primary() == nullptr ? 0 : 1'000'000));
  };
  rpc::Request request = request_for(++requests_, Operation{OpCode::get, key, {}});
  request.read = ReadMode::replica;
  add_type(request);
  const std::string before = name();
  const bool is_replica = member(node, shard.id) != nullptr && member(node, shard.id)->replica() != nullptr;
  const Position seen = weak_reads_.seen(before, key);
  world_.ask(node, std::move(request), [this, key, name, before, is_replica, seen](const rpc::Reply& reply) {
    const OperationResult result = single_result(reply);
    if (result.code != Errc::ok && result.code != Errc::not_found) return;
    ++result_.replica_reads;
    check_type(key, result);
    if (is_replica && name() == before) note_weak_read(before, key, result, seen);
  });
  schedule_client(client);
}

void FailoverCluster::note_weak_read(const std::string& reader, const std::string& key,
                                     const OperationResult& result, Position seen_before) {
  if (std::string problem = weak_reads_.problem_of(reader, key, result, seen_before); !problem.empty())
    violated(std::move(problem));
}

// Two keys of a slot that are written as one, and so are never seen apart: by nobody, at no copy, after no
// crash.

namespace {
rpc::Request request_for_pair(std::uint64_t id, std::size_t pair, OpCode code, const std::string& value) {
  const auto [a, b] = keys_of_pair(pair);
  auto owner = std::make_shared<std::array<std::string, 3>>(std::array{a, b, value});
  rpc::Request request;
  request.request_id = id;
  for (const std::size_t key : {0U, 1U}) request.operations.push_back({code, (*owner)[key], (*owner)[2]});
  request.owner = owner;
  return request;
}
}  // namespace

void FailoverCluster::write_pair(std::size_t client) {
  const std::size_t pair = random().below(kPairs);
  const std::uint64_t id = ++requests_;
  rpc::Request request = request_for_pair(id, pair, OpCode::put, std::to_string(id));
  request.atomic = true;
  const NodeId node = guess_[shard_of(std::string(request.operations[0].key)).id];
  const std::size_t place = history_.size();
  for (const Operation& put : request.operations)
    history_.push_back(linear::asked(static_cast<std::uint32_t>(client), put, time()));
  world_.ask(node, std::move(request), [this, place](const rpc::Reply& reply) {
    const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
    if (results == nullptr) return;
    note_place(history_[place].key, results->front());
    for (std::size_t i = 0; i < 2; ++i) linear::answered(history_[place + i], results->at(i), false, time());
    result_.atomic_batches += results->front().code == Errc::ok;
  });
  schedule_client(client);
}

void FailoverCluster::read_pair(std::size_t client) {
  const std::size_t pair = random().below(kPairs);
  rpc::Request request = request_for_pair(++requests_, pair, OpCode::get, "");
  const ShardInfo& shard = shard_of(std::string(request.operations[0].key));
  const std::size_t place = random().below(shard.replicas.size() + 1);
  const NodeId node = place == 0 ? guess_[shard.id] : shard.replicas[place - 1];
  if (place != 0) request.read = ReadMode::replica;
  world_.ask(node, std::move(request), [this, pair](const rpc::Reply& reply) {
    const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
    if (results == nullptr) return;
    note_place(keys_of_pair(pair)[0], results->front());
    const OperationResult& a = results->at(0);
    const OperationResult& b = results->at(1);
    const bool are_answers = (a.code == Errc::ok || a.code == Errc::not_found) &&
                             (b.code == Errc::ok || b.code == Errc::not_found);
    if (are_answers && (a.code != b.code || a.value != b.value))
      violated("pair " + std::to_string(pair) + " was seen apart: '" + a.value + "' and '" + b.value + "'");
  });
  schedule_client(client);
}

// Scans.

void FailoverCluster::start_scanners(std::size_t scanners, std::uint64_t seed, TimePoint until,
                                     std::vector<std::string> transaction_keys) {
  ScannersOptions options;
  options.count = scanners;
  options.seed = seed;
  options.until = until;
  options.keys = all_keys();
  options.keys.insert(options.keys.end(), transaction_keys.begin(), transaction_keys.end());
  options.topology = [this](std::uint64_t version) {
    return version == 0 ? newest() : topologies_.at(version);
  };
  options.is_lasting = [](const std::string& key) {
    return key.starts_with("count-") || key.starts_with("{pair-");
  };
  options.may_lose = [this](ShardId shard) { return is_weak(shard); };
  options.tell = [this](std::size_t scanner, const std::string& key, const OperationResult& result,
                        TimePoint asked) { note_scanned(kScanner + scanner, key, result, asked); };
  options.violated = [this](std::string what) { violated(std::move(what)); };
  scanners_ = std::make_unique<Scanners>(world_, prefixes_, std::move(options));
}

/// That clients use.
std::vector<std::string> FailoverCluster::all_keys() const {
  std::vector<std::string> keys = new_keys_;
  for (std::size_t i = 0; i < keys_; ++i) keys.push_back("key-" + std::to_string(i));
  for (std::size_t i = 0; i < kCounters; ++i) keys.push_back(counter(i));
  for (std::size_t i = 0; i < kBrief; ++i) keys.push_back(brief(i));
  for (std::size_t i = 0; i < kPairs; ++i) {
    for (std::string& key : keys_of_pair(i)) keys.push_back(std::move(key));
  }
  return keys;
}

/// A page is as many reads.
void FailoverCluster::note_scanned(std::size_t client, const std::string& key, const OperationResult& result,
                                   TimePoint asked) {
  if (key.starts_with(Repeaters::kKeys) || key.starts_with(LeaseHistory::kKeys) ||
      key.starts_with(QuotaUsers::kKeys) || key.starts_with(LivenessCheck::kKeys))
    return;  // who write them know best
  if (key.starts_with(TransactionClient::kKeys)) return transactions_.note_read(key, result, asked);
  linear::Operation read =
      linear::asked(static_cast<std::uint32_t>(client), OpCode::get, key, "", asked.time_since_epoch());
  linear::answered(read, result, false, time());
  if (result.code == Errc::ok) note_late_read(read);
  history_.push_back(std::move(read));
}

void FailoverCluster::count_scans() {
  result_.pages = scanners_->pages();
  result_.replica_pages = scanners_->replica_pages();
  result_.scans = scanners_->scans();
  result_.scans_continued = scanners_->continued();
}

/// Any node may know.
void FailoverCluster::guess_again(ShardId shard) {
  const auto& nodes = world_.topology().nodes;
  guess_[shard] = nodes[random().below(nodes.size())].id;
}

void FailoverCluster::read_in_the_end(const std::string& key) {
  const NodeId node = leader(shard_of(key).id);
  if (node == NodeId{}) return violated("in the end nobody leads the shard of " + key);
  get(node, key);
}

// ---- what an operator does

void FailoverCluster::hand_over(ShardId shard, NodeId from, NodeId to) {
  world_.tell({from, Role::router, {}}, {from, Role::member, shard}, HandOver{++requests_, to});
}

void FailoverCluster::force_promotion(ShardId shard, NodeId node) {
  expect_losses(shard);
  world_.tell({node, Role::router, {}}, {node, Role::member, shard}, ForcePromotion{++requests_});
}

void FailoverCluster::move_slots() {
  const TopologyPtr now = newest();
  const auto& shards = now->shards;
  const ShardInfo& from = shards[random().below(shards.size())];
  const ShardInfo& to = shards[random().below(shards.size())];
  const NodeId node = now->nodes[random().below(now->nodes.size())].id;
  const std::uint64_t blocks = random().next();
  if (from.id == to.id || from.store != to.store || !world_.is_up(node)) return;
  SlotMap goal = now->placement == 0 || random().chance(150'000) ? now->slots : now->goal;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (now->slots[slot] == from.id && (blocks >> slot / kMovedBlock & 1) != 0) goal[slot] = to.id;
  }
  place(goal, now->placement, node);
}

void FailoverCluster::move_all(ShardId from, ShardId to) {
  const TopologyPtr now = newest();
  SlotMap goal = now->slots;
  std::replace(goal.begin(), goal.end(), from, to);
  place(goal, now->placement, now->keepers[0].node);
}

void FailoverCluster::set_goal(const SlotMap& goal, NodeId node) {
  const TopologyPtr now = newest();
  const auto exists = [&](ShardId shard) { return now->find_shard(shard) != nullptr; };
  if (world_.is_up(node) && std::all_of(goal.begin(), goal.end(), exists)) place(goal, now->placement, node);
}

/// As an operator's command at that node does.
void FailoverCluster::place(const SlotMap& goal, std::uint64_t expected, NodeId node) {
  TopologyChange change{random().next() | 1, {}};
  change.placement = std::make_shared<const PlacementEdit>(PlacementEdit{expected, goal, {}, {}, {}});
  world_.tell({node, Role::router, {}}, {node, Role::registrar, {}}, ProposeChange{std::move(change)});
}

// ---- cuts

void FailoverCluster::set_cut(NodeId a, NodeId b, bool there, bool back, bool is_cut) {
  if (there) world_.cut(a, b, is_cut);
  if (back) world_.cut(b, a, is_cut);
}

void FailoverCluster::cut_off(NodeId node, bool is_cut) {
  for (const NodeInfo& other : world_.topology().nodes) {
    if (other.id != node) set_cut(node, other.id, true, true, is_cut);
  }
}

// ---- what must hold at any time

/// Never two who may acknowledge.
void FailoverCluster::check_leases() {
  for (const ShardInfo& shard : world_.topology().shards) {
    const MemberActor* holder = nullptr;
    for (const NodeInfo& node : world_.topology().nodes) {
      const MemberActor* one = member(node.id, shard.id);
      if (one == nullptr || world_.is_frozen(node.id) || !one->holds_lease(world_.now_at(node.id))) continue;
      if (holder != nullptr) {
        violated("two primaries of " + shard.name + " with a lease, in epochs " +
                 std::to_string(holder->epoch().value) + " and " + std::to_string(one->epoch().value));
      }
      holder = one;
      note_epoch(shard.id, node.id, one->epoch());
    }
  }
  world_.at(world_.now() + kLeaseCheckInterval, [this] { check_leases(); });
}

void FailoverCluster::note_epoch(ShardId shard, NodeId node, Epoch epoch) {
  auto& [newest, leader] = led_[shard];
  if (epoch < newest) violated("an epoch went back in shard " + std::to_string(shard.value));
  if (epoch <= newest) return;
  ++result_.epochs;
  if (leader != node && newest != Epoch{}) ++result_.take_overs;
  newest = epoch;
  leader = node;
}

/// A replica is the shard after the first n events of its history, record for record.
void FailoverCluster::check_prefixes() {
  if (!is_checking_) return;
  for (const ShardInfo& shard : world_.topology().shards) {
    for (const NodeInfo& node : world_.topology().nodes) {
      const MemberActor* one = member(node.id, shard.id);
      if (one == nullptr || one->replica() == nullptr || !one->replica()->answers_reads()) continue;
      if (world_.is_damaged(node.id, shard.id)) continue;  // the check would find the damage for it
      const std::string name = shard.name + "'s replica on " + node.name;
      if (auto problem = prefixes_.problem_of(name, shard.id, one->replica()->copy()); !problem.empty())
        violated(std::move(problem));
    }
  }
  world_.at(world_.now() + kPrefixCheckInterval, [this] { check_prefixes(); });
}

// ---- what it is made of

std::shared_ptr<Topology> simulated_nodes(std::uint64_t id, std::size_t nodes, std::size_t first_keeper,
                                          std::size_t keepers) {
  auto topology = std::make_shared<Topology>();
  topology->name = "simulated";
  topology->id = id;
  for (std::size_t i = 1; i <= nodes; ++i) {
    NodeInfo node;
    node.id = NodeId{static_cast<std::uint32_t>(i)};
    node.name = "node-" + std::to_string(i);
    const std::string host = "10.0." + std::to_string(i / 256) + "." + std::to_string(i % 256) + ":";
    node.http = host + "8080";
    node.rpc = host + "7001";
    node.events = host + "7002";
    node.peer = host + "7003";
    node.watch = host + "7004";
    topology->nodes.push_back(node);
  }
  for (std::size_t i = 0; i < keepers; ++i)
    topology->keepers.push_back({topology->nodes.at(first_keeper - 1 + i).id});
  return topology;
}

}  // namespace dkv::sim
