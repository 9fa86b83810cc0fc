#include "tests/sim/clients/backups.hpp"

#include <algorithm>
#include <utility>

#include "messages/reserved/transactions.hpp"
#include "messages/reserved/values.hpp"

namespace dkv::sim {

namespace {
constexpr std::uint64_t kBackupChunkBytes = 300;
constexpr Duration kBackupCallTimeout = 1500ms;
constexpr Duration kPauseAfterSetback = 100ms;

/// Only these keys' records never expire.
bool is_without_ttl(std::string_view key) { return key.starts_with("key-") || key.starts_with("{pair-"); }
}  // namespace

Backups::Backups(FailoverCluster& cluster) : cluster_(cluster), rules_(cluster.backup_rules()) { restart(); }

void Backups::restart() {
  copier_.reset();
  chains_ = durable_;
  topology_ = cluster_.newest();
  copier_ = std::make_unique<backup::Copier>(
      chains_, topology_, durable_ends_, backup::Copier::Options{random_.next(), kBackupChunkBytes, rules_});
  requested_at_.reset();
}

void Backups::continue_folder_of(const Backups& other) {
  durable_ = other.durable_;
  durable_ends_ = other.durable_ends_;
  restart();
}

void Backups::request_cut() {
  if (!requested_at_) requested_at_ = cluster_.world().now();
  copier_->request_cut();
}

// ---- rounds

void Backups::send(const rpc::Maintenance& call, const std::function<void(Result<std::string>)>& done) {
  SimWorld& world = cluster_.world();
  const auto once = [done, is_open = std::make_shared<bool>(true)](Result<std::string> answer) {
    if (std::exchange(*is_open, false)) done(std::move(answer));
  };
  rpc::Request request;
  request.type = rpc::Type::maintenance;
  request.maintenance = std::make_shared<const rpc::Maintenance>(call);
  const auto query = backup::decode_query(call.query);  // not of a whole cut
  const Duration delay = distance + (delay_of && query ? delay_of(call.shard, *query) : Duration{});
  const auto on_reply = [&world, once, way_back = distance](const rpc::Reply& reply) {
    const auto* error = std::get_if<Error>(&reply.body);
    const auto answer =
        error != nullptr ? Result<std::string>(*error) : std::get<rpc::MaintenanceReply>(reply.body).answer;
    world.at(world.now() + way_back, [once, answer] { once(answer); });
  };
  world.at(world.now() + delay, [&world, node = topology_->find_shard(call.shard)->primary, request,
                                 on_reply] { world.ask(node, request, on_reply); });
  world.at(world.now() + kBackupCallTimeout, [once] { once(Error{Errc::unavailable, "no answer"}); });
}

void Backups::run_round(const std::function<void(Duration pause)>& then) {
  const std::vector<rpc::Maintenance> calls = copier_->next_calls(nodes_can_cut);
  const auto answers = std::make_shared<std::vector<Result<std::string>>>(calls.size(), Error{});
  const auto missing = std::make_shared<std::size_t>(calls.size());
  DKV_ASSERT(!calls.empty());  // a cut is always wanted
  for (std::size_t i = 0; i < calls.size(); ++i) {
    send(calls[i], [this, then, answers, missing, i](Result<std::string> answer) {
      (*answers)[i] = std::move(answer);
      if (--*missing == 0) then(end_round(std::move(*answers)));
    });
  }
}

Duration Backups::end_round(std::vector<Result<std::string>> answers) {
  const auto round = copier_->on_answers(std::move(answers));
  if (!round) {
    cluster_.violated("the backup failed: " + round.error().message);
    restart();
    return kPauseAfterSetback;
  }
  cluster_.result().chains_restarted += round->restarted.size();
  if (round->point) {
    judge(*round->point);
    requested_at_.reset();
    ++cluster_.result().restore_points;
    durable_ = chains_;
    durable_ends_.clear();
    for (const backup::ShardCut& cut : round->point->shards)
      durable_ends_.push_back(
          backup::chain_end(cut, chains_.chains.at(cut.shard).log_end, *round->point->topology));
  }
  if (!round->setback) return {};
  topology_ =
      std::max(topology_, cluster_.newest(), [](auto& a, auto& b) { return a->version < b->version; });
  copier_->set_topology(topology_);
  return kPauseAfterSetback;
}

void Backups::step() {
  request_cut();
  const auto pause = std::make_shared<std::optional<Duration>>();
  run_round([pause](Duration wanted) { *pause = wanted; });
  cluster_.run_until("a round of the backup ends", 2 * kBackupCallTimeout,
                     [&] { return pause->has_value(); });
  cluster_.run_for(pause->value_or(Duration{}));
}

void Backups::take_point() {
  const std::uint64_t before = cluster_.result().restore_points;
  const TimePoint end = cluster_.world().now() + 20s;
  while (cluster_.result().restore_points == before && cluster_.world().now() < end) step();
  if (cluster_.result().restore_points == before) cluster_.violated("the backup reached no restore point");
}

void Backups::follow(std::uint64_t seed, TimePoint until) {
  random_ = Random(seed);
  delay_of = [this](ShardId, const backup::Query&) {
    return random_.between(Duration{100us}, random_.chance(30'000) ? Duration{300ms} : Duration{5ms});
  };
  keep_following(until);
}

void Backups::keep_following(TimePoint until) {
  SimWorld& world = cluster_.world();
  if (world.now() >= until) return;
  nodes_can_cut = random_.chance(700'000);
  request_cut();
  run_round([this, &world, until](Duration pause) {
    if (!requested_at_) {
      pause = random_.between(Duration{10ms}, Duration{1s});
      if (random_.chance(100'000)) copier_->renew_bases();
    }
    if (random_.chance(requested_at_ ? 2'000 : 60'000)) {
      pause = random_.between(Duration{10ms}, Duration{15s});
      restart();
    }
    world.at(world.now() + pause, [this, until] { keep_following(until); });
  });
}

// ---- what must hold

void Backups::judge(const backup::RestorePoint& point) {
  backup::DecidedIntents decided(
      point, [&](ShardId shard) { return std::make_unique<MemoryChain>(chains_.chains.at(shard)); });
  image_.clear();
  for (const backup::ShardCut& cut : point.shards) {
    backup::MemoryScratch scratch;
    const auto add = [&](const backup::RestoredRecord& record) -> Result<void> {
      Restored restored{record.version, std::string(record.value), std::string(record.content_type)};
      if (image_.emplace(record.key, std::move(restored)).second) return {};
      return Error{Errc::internal, std::string(record.key) + " is restored twice"};
    };
    const auto replayed =
        backup::replay(chains_.chains.at(cut.shard), cut, *point.topology, decided, {}, scratch, add, rules_);
    if (!replayed) return cluster_.violated("a restore failed: " + replayed.error().message);
  }
  compare_with_logs(logged_at(point), image_);
  check_order(image_, *point.topology);
}

/// The records of each slot's owner at its mark, with the writes of decided intents.
PrefixCheck::Records Backups::logged_at(const backup::RestorePoint& point) {
  PrefixCheck::Records logged;
  bool may_tear = false;
  for (const backup::ShardCut& cut : point.shards) {
    PrefixCheck::Records records = cluster_.logs().records_at(cut.shard, cut.mark);
    std::erase_if(records, [&](const auto& one) { return point.topology->owner_of(one.first) != cut.shard; });
    logged.merge(records);
    may_tear = may_tear || cluster_.is_weak(cut.shard);
  }
  for (const auto& [key, record] : PrefixCheck::Records(logged)) {
    if (record_kind(key) != RecordKind::decision) continue;
    const Decision decision = *decode_decision(record.value);
    for (const auto& [slot, version] : decision.intents) {
      const auto found = logged.find(intent_key(slot, attempt_in(key)));
      const Intent intent = found == logged.end() ? Intent{} : *decode_intent(found->second.value);
      if (found == logged.end() || (!intent.is_receipt() && found->second.version != version)) {
        if (!may_tear) cluster_.violated("a cut has a decision without one of its intents");
        continue;
      }
      for (const PlannedWrite& write : intent.writes) {
        logged[type_key(slot.value, write.key)] = {{version.epoch, Seq{version.seq.value - 1}},
                                                   write.content_type};
        logged[write.key] = {version, write.value};
        if (write.removes) logged.erase(write.key);
      }
    }
  }
  return logged;
}

void Backups::compare_with_logs(const PrefixCheck::Records& logged, const Image& image) {
  const auto differs = [&](const std::string& key) {
    cluster_.violated("the backup of " + key + " differs from its shard at the cut");
  };
  for (const auto& [key, record] : logged) {
    if (is_without_ttl(key) && !image.contains(key)) differs(key);
  }
  for (const auto& [key, restored] : image) {
    const auto record = logged.find(key);
    const auto type = logged.find(type_key(slot_of(key).value, key));
    const bool has_type = type != logged.end() && is_type_of(type->second.version, restored.version);
    if (record == logged.end() || record->second != PrefixCheck::Record{restored.version, restored.value} ||
        restored.content_type != (has_type ? type->second.value : ""))
      differs(key);
  }
}

void Backups::check_order(const Image& image, const Topology& topology) {
  std::vector<const linear::Operation*> writes;
  for (const linear::History* history : {&cluster_.history(), &std::as_const(other_writes)}) {
    for (const linear::Operation& call : *history) {
      if (call.code != OpCode::get && is_without_ttl(call.key)) writes.push_back(&call);
    }
  }
  linear::Time latest_begun = requested_at_->time_since_epoch();
  std::map<std::string, Position> last_removal;  // that may have happened
  for (const linear::Operation* write : writes) {
    const auto restored = image.find(write->key);
    if (write->code == OpCode::put && restored != image.end() && restored->second.value == write->value)
      latest_begun = std::max(latest_begun, write->invoked);
    if (write->code != OpCode::remove) continue;
    Position& removal = last_removal[write->key];
    if (write->outcome == linear::Outcome::unknown) removal.epoch.value = UINT64_MAX;
    if (write->outcome == linear::Outcome::ok) removal = std::max(removal, *write->version);
  }
  for (const linear::Operation* write : writes) {
    if (write->outcome != linear::Outcome::ok || *write->returned >= latest_begun) continue;
    const auto restored = image.find(write->key);
    const Position newest = restored == image.end() ? last_removal[write->key] : restored->second.version;
    if (newest < *write->version && !cluster_.is_weak(topology.owner_of(write->key)))
      return cluster_.violated("the backup lacks an earlier acknowledged write of " + write->key);
  }
}

}  // namespace dkv::sim
