// Quotas (Q1 to Q10), on nodes that each lead one shard and follow the others.
#include <algorithm>
#include <map>

#include "messages/compat.hpp"
#include "tests/sim/checks/eviction_model.hpp"
#include "tests/sim/clients/quota_users.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

using Writes = QuotaUsers::Batch;

constexpr std::uint64_t kQuotaBytes = 30'000;
constexpr std::uint64_t kQuotaSlack = kQuotaBytes / 10;
constexpr std::uint64_t kQuotaRecord = 100;
constexpr std::uint64_t kRecordPerNode = 3 * kQuotaRecord;

/// Each call gives a put of a new key.
std::function<Writes()> new_keys(std::string prefix, Duration ttl = {}) {
  return [prefix = std::move(prefix), ttl, number = std::make_shared<int>()] {
    return Writes{{prefix + std::to_string(++*number), kQuotaRecord, ttl}};
  };
}

void write_new_keys(QuotaUsers& users, const std::string& prefix, std::uint64_t bytes, Duration ttl = {}) {
  const auto next = new_keys(prefix, ttl);
  for (std::uint64_t written = 0; written < bytes; written += kQuotaRecord) users.expect(Errc::ok, next());
}

/// Every kind of write, on a few hundred keys.
Writes any_writes(Random& random, const std::string& prefix) {
  const auto key = [&] { return prefix + std::to_string(random.below(500)); };
  const auto bytes = [&] { return random.between(std::uint64_t{20}, 2 * kQuotaRecord); };
  switch (random.below(12)) {
    case 0:
      return {{key(), 0, {}, OpCode::remove}};
    case 1:
      return {{key() + "n", random.below(400), {}, OpCode::increment}};
    case 2:
      return {{key(), 0, 2h, OpCode::touch}};
    case 3:
      return {{key(), bytes(), 300ms}};
    case 4:
      return {{key() + "a", bytes(), 1h}, {key() + "b", bytes(), 1h}};
    case 5:
      return {{prefix + "keep" + std::to_string(random.below(20)), bytes()}};
    default:
      return {{key(), bytes(), random.between(Duration{1h}, Duration{2h})}};
  }
}

void expect_model(FailoverCluster& cluster, QuotaUsers& users, const QuotaUsers::Truth& before) {
  const auto mistake = [&] { return eviction_mistake(cluster.newest()->quotas, before, users.truth("c/")); };
  for (int tries = 0; tries < 60 && !mistake().empty(); ++tries) cluster.run_for(250ms);
  users.expect_exact_counts();
  if (!mistake().empty()) cluster.violated(mistake());
}

void quota_refuses_only_growth(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.expect(Errc::ok, {{"q/{a}old", 600}});
  users.set({"q/", 1000});
  users.set({"q/inner/", 200});
  users.expect_exact_counts();
  const OperationResult inner = users.expect(Errc::disk_full, {{"q/inner/1", 201}});
  if (!compat::is_quota_refusal(inner.code, inner.message) ||
      inner.message.find("\"q/inner/\"") == std::string::npos)
    cluster.violated("the refusal does not name its quota: " + inner.message);
  users.expect(Errc::ok, {{"q/{a}new", 400}});
  cluster.run_for(10ms);
  users.expect(Errc::disk_full, {{"q/inner/1", 20}});
  users.expect(Errc::disk_full, {{"q/counter", 1, {}, OpCode::increment}});
  users.expect(Errc::disk_full, {{"q/{a}new", 401}});
  users.expect(Errc::disk_full, {{"r/1", 20}, {"r/2", 20}, {"q/1", 20}});
  users.expect(Errc::ok, {{"q/{a}new", 400}});
  users.expect(Errc::ok, {{"q/{a}new", 0, 1h, OpCode::touch}});
  users.expect(Errc::ok, {{"r/outside", 2000}});
  const QuotaUsers::Write remove{"q/{a}new", 0, {}, OpCode::remove};
  users.expect(Errc::disk_full, {remove, {"q/{a}1", 200}, {"q/{a}2", 201}});
  users.expect(Errc::ok, {remove, {"q/{a}1", 400}, {"q/{a}1", 200}, {"q/{a}2", 200}});

  const Writes idempotent{{"q/once", 200}};
  users.expect(Errc::disk_full, idempotent, 1);
  users.expect(Errc::ok, {{"q/{a}1", 0, {}, OpCode::remove}});
  cluster.run_for(10ms);
  users.expect(Errc::ok, idempotent, 1);
  users.expect(Errc::ok, {{.key = "q/state", .bytes = 500, .uses_reserve = true}});
  users.expect(Errc::ok, {{"q/state", 400}});
  users.expect_between("q/", 1400, 1400);
  users.expect_exact_counts();
}

void tag_takes_its_whole_quota(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"{tag}/", kQuotaBytes});
  users.delay_reports(800ms);
  users.start_writers(24, 4ms, new_keys("{tag}/"));
  cluster.run_for(1500ms);
  users.stop_writers();
  users.expect_only({Errc::ok, Errc::disk_full});
  users.expect_between("{tag}/", kQuotaBytes, kQuotaBytes);
}

void writers_outrun_the_reports(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"q/", kQuotaBytes});
  users.expect_exact_counts();
  users.delay_reports(150ms);
  users.start_writers(48, 4ms, new_keys("q/"));
  cluster.run_until("the quota is full", 20s, [&] { return users.answers(Errc::disk_full) > 100; });
  users.stop_writers();
  users.expect_only({Errc::ok, Errc::disk_full});
  users.expect_between("q/", kQuotaBytes, kQuotaBytes + kQuotaSlack + kRecordPerNode);
}

void count_runs_beside_writes(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.start_writers(8, 4ms, [&] { return any_writes(cluster.random(), "q/"); });
  cluster.run_for(600ms);
  cluster.world().slow_reads(5ms);
  users.set({"", 100 * kQuotaBytes});
  users.set({"q/", 100 * kQuotaBytes});
  cluster.run_for(1s);
  users.stop_writers();
  users.expect_exact_counts();
}

void full_quota_holds_through_restarts(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"q/", kQuotaBytes});
  write_new_keys(users, "q/", kQuotaBytes);
  users.expect_exact_counts();
  cluster.world().slow_reads(2ms);
  users.keep_below("q/", kQuotaBytes);
  users.start_writers(6, 20ms, new_keys("q/new"));
  cluster.crash(kA);
  cluster.run_for(4s);
  cluster.world().start(kA);
  users.settle();
  for (const NodeId node : {kA, kB, kC}) cluster.crash(node);
  cluster.world().start_all();
  users.settle();
  cluster.run_for(1s);
  users.stop_writers();
  users.expect(Errc::disk_full, {{"q/last", kQuotaRecord}});
  users.expect_exact_counts();
}

/// Reports are lost, and all else passes.
void silent_nodes_block_nobody(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"q/", kQuotaBytes});
  write_new_keys(users, "q/", kQuotaBytes / 2);
  users.expect_exact_counts();
  users.delay_reports(1h);
  users.start_writers(6, 10ms, new_keys("q/new"));
  cluster.run_for(5s);
  users.stop_writers();
  users.expect_only({Errc::ok, Errc::disk_full});
  users.expect_between("q/", kQuotaBytes, kQuotaBytes / 2 + 3 * (kQuotaBytes / 2));
  users.delay_reports({});
  users.expect_exact_counts();
}

void cache_stays_at_its_size(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", kQuotaBytes, true});
  write_new_keys(users, "c/keep", kQuotaBytes / 10);
  const auto lease = parse_lease(users.expect(Errc::ok, {{"lease", 0, 1h, OpCode::lease_grant}}).value);
  users.expect(Errc::ok, {{.key = "c/keep-lock", .bytes = kQuotaRecord, .lease = lease.value_or(LeaseId{})}});
  users.keep_below("c/", kQuotaBytes + 2 * kQuotaSlack + kRecordPerNode);
  users.start_writers(12, 2ms, new_keys("c/", 1h));
  cluster.run_until("five times the quota is written", 60s,
                    [&] { return users.answers(Errc::ok) > 5 * kQuotaBytes / kQuotaRecord; });
  users.expect_only({Errc::ok});
  cluster.world().slow_stores(4ms);  // eviction falls behind, and the store refuses writes too
  users.start_writers(84, 2ms, new_keys("c/fast", 1h));
  cluster.run_for(3s);
  users.stop_writers();
  users.expect_only({Errc::ok, Errc::overloaded, Errc::unavailable});
  cluster.world().slow_stores({});
  cluster.run_for(1s);
  users.expect_between("c/", kQuotaBytes - kRecordPerNode, kQuotaBytes);
  users.expect_exact_counts();
}

void cache_without_victims_refuses(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", 20 * kQuotaRecord, true});
  write_new_keys(users, "c/", 20 * kQuotaRecord, 1h);
  write_new_keys(users, "c/keep", 20 * kQuotaRecord);
  cluster.run_for(100ms);
  const OperationResult refused = users.expect(Errc::disk_full, {{"c/more", kQuotaRecord, 1h}});
  if (refused.message.find("no TTL") == std::string::npos)
    cluster.violated("it does not say why: " + refused.message);
  users.expect_between("c/", 20 * kQuotaRecord, 20 * kQuotaRecord);
}

void one_byte_of_excess_costs_one_key(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", 12 * kQuotaRecord, true});
  for (int i = 10; i < 40; ++i) {
    users.expect(Errc::ok, {{"c/" + std::to_string(i), kQuotaRecord, std::chrono::hours(i)}});
    cluster.run_for(50ms);
  }
  const QuotaUsers::Truth left = users.truth("c/");
  if (left.expiries.size() != 12 || left.expiries.begin()->first != "c/28")
    cluster.violated("the cache does not hold the twelve keys that expire last");
}

/// The keys that expire first are the newest, so no checkpoint has them yet.
void cache_shrinks_to_a_lower_limit(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", 2 * kQuotaBytes, true});
  write_new_keys(users, "c/late", kQuotaBytes, 9h);
  write_new_keys(users, "c/soon", kQuotaBytes / 5, 1h);
  const QuotaUsers::Truth before = users.truth("c/");
  users.delay_reports(100ms);
  users.set({"c/", kQuotaBytes - kQuotaSlack, true});
  expect_model(cluster, users, before);
}

/// Each shard gets a batch, whose TTL is adjusted until all expire in the same millisecond.
void keys_expire_together(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  std::map<ShardId, std::string> prefixes;
  for (int tag = 0; prefixes.size() < 3; ++tag) {
    const std::string prefix = "c/{" + std::to_string(tag) + '}';
    prefixes.emplace(cluster.newest()->owner_of(prefix), prefix);
  }
  std::int64_t goal_ms = 0;
  for (const auto& [shard, prefix] : prefixes) {
    TimePoint ends_at = cluster.world().now() + 1h;
    for (std::int64_t off_ms = 1, tries = 0; off_ms != 0; ends_at -= std::chrono::milliseconds(off_ms)) {
      if (++tries == 100) return cluster.violated("the expiry times still differ");
      Writes batch;
      for (int i = 0; i < 20; ++i)
        batch.push_back({prefix + std::to_string(i), kQuotaRecord, ends_at - cluster.world().now()});
      users.expect(Errc::ok, batch);
      const auto expiry_ms = static_cast<std::int64_t>(users.truth(prefix).expiries[prefix + '0']);
      if (goal_ms == 0) goal_ms = expiry_ms;
      off_ms = expiry_ms - goal_ms;
    }
  }
  users.delay_reports(50ms);
  users.set({"c/", 35 * kQuotaRecord, true});
  cluster.run_for(3s);
  users.expect_between("c/", 35 * kQuotaRecord, 35 * kQuotaRecord);
}

void busy_inner_cache_spares_its_sibling(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", kQuotaBytes, true});
  users.set({"c/team/", kQuotaBytes});
  users.set({"c/team/busy/", kQuotaBytes / 2, true});
  write_new_keys(users, "c/keep", kQuotaBytes / 2, 1h);
  users.start_writers(12, 2ms, new_keys("c/team/busy/", 2h));
  cluster.run_until("the inner cache has turned over", 60s, [&] { return users.answers(Errc::ok) > 600; });
  users.stop_writers();
  users.expect_only({Errc::ok});
  users.expect_exact_counts();
  users.expect_between("c/", kQuotaBytes, kQuotaBytes);
}

/// Once it has its size, the cache takes writes without the silent shards.
void excess_waits_for_a_silent_shard(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", kQuotaBytes, true});
  write_new_keys(users, "c/", kQuotaBytes / 2, 1h);
  users.expect_exact_counts();
  const QuotaUsers::Truth before = users.truth("c/");
  users.delay_reports(1h);
  users.set({"c/", kQuotaBytes / 5, true});
  cluster.run_for(3s);
  users.delay_reports({});
  expect_model(cluster, users, before);
  users.delay_reports(1h);
  write_new_keys(users, "c/new", kQuotaBytes / 2, 1h);
  cluster.run_for(500ms);
  users.expect_between("c/", kQuotaBytes / 5 - kRecordPerNode, kQuotaBytes / 5 + kRecordPerNode);
}

/// One node's reports are lost. The first that arrive again are answers, and not regular ones.
void idle_quota_catches_up_after_silence(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"q/", kQuotaBytes});
  users.expect_exact_counts();
  bool answers_pass = false;
  cluster.world().intercept([&](const Address& from, const peer::Body& body, const auto& deliver) {
    const auto* report = std::get_if<peer::QuotaReport>(&body);
    if (report == nullptr || from.node != kC || (answers_pass && !report->asks)) deliver();
  });
  write_new_keys(users, "q/", 12 * kQuotaRecord);
  cluster.run_for(3s);
  answers_pass = true;
  cluster.run_until("the node is heard again", 1s, [&] { return users.status_at(kA).front().is_fresh; });
  if (users.status_at(kA).front().keys != 12) cluster.violated("a node takes an old sum to be fresh");
  users.delay_reports({});
}

void unused_quotas_stay_out_of_rounds(FailoverCluster& cluster) {
  constexpr std::size_t kUnused = 40;
  QuotaUsers users(cluster);
  for (std::size_t i = 0; i < kUnused; ++i) users.set({"unused" + std::to_string(i), kQuotaBytes, true});
  users.set({"c/", kQuotaBytes / 10, true});
  users.expect_exact_counts();
  std::size_t reports = 0;
  std::size_t whole_reports = 0;
  cluster.world().intercept([&](const Address&, const peer::Body& body, const auto& deliver) {
    if (const auto* report = std::get_if<peer::QuotaReport>(&body)) {
      ++reports;
      whole_reports += report->sums.size() > kUnused * sizeof(std::uint64_t) ? 1U : 0U;
    }
    deliver();
  });
  write_new_keys(users, "c/", kQuotaBytes / 2, 1h);
  users.delay_reports({});
  if (whole_reports * 10 >= reports)
    cluster.violated(std::to_string(whole_reports) + " of " + std::to_string(reports) +
                     " reports had all quotas");
}

void status_tells_of_new_victims(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", kQuotaBytes / 5, true});
  for (const auto& [prefix, ttl] : {std::pair("c/a", 7h), std::pair("c/b", 1h), std::pair("c/c", 7h)}) {
    write_new_keys(users, prefix, kQuotaBytes / 2, ttl);
    if (users.status_at(kA).front().evicts_new_keys != (ttl == 1h))
      cluster.violated(std::string("the status is wrong after the writes under ") + prefix);
  }
}

/// The source learns late that its slots have gone.
void moving_slots_count_once(FailoverCluster& cluster) {
  QuotaUsers users(cluster);
  users.set({"c/", kQuotaBytes, true});
  write_new_keys(users, "c/", kQuotaBytes, 1h);
  users.expect_exact_counts();
  const ShardId source{3};
  SlotMap goal = cluster.newest()->slots;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (goal[slot] == source && slot % 4 != 0) goal[slot] = kShard;
  }
  cluster.set_goal(goal, kA);
  cluster.run_for(20ms);
  cluster.world().hide_topologies(cluster.leader(source), cluster.world().now() + 1500ms);
  cluster.run_until("the slots have moved", 20s, [&] { return cluster.newest()->slots == goal; });
  cluster.run_for(3s);
  users.expect_between("c/", kQuotaBytes, kQuotaBytes);
  for (const auto& [key, expiry] : users.truth("c/").expiries)
    users.expect(Errc::ok, {{key, 0, {}, OpCode::remove}});
  users.expect_exact_counts();
}

void strike_quota_cluster(FailoverCluster& cluster, bool may_partition) {
  SimWorld& world = cluster.world();
  Random& random = cluster.random();
  const auto nodes = static_cast<std::uint32_t>(world.topology().nodes.size());
  const NodeId node{static_cast<std::uint32_t>(1 + random.below(nodes))};
  const Duration time = random.between(Duration{200ms}, Duration{4s});
  switch (random.below(may_partition ? 7 : 4)) {
    case 0:
    case 1:
      cluster.move_slots();
      break;
    case 2:
      cluster.crash(node);
      break;
    case 3:
      cluster.hand_over(kShard, cluster.newest_of(kShard).primary, {});
      break;
    case 4:
      world.freeze(node, world.now() + time);
      break;
    case 5:
      cluster.cut_off(node, true);
      break;
    default:
      cluster.set_cut(node, NodeId{node.value % nodes + 1}, true, random.chance(500'000), true);
  }
  cluster.run_for(time);
  cluster.cut_off(node, false);
  world.start_all();
  cluster.run_for(random.between(Duration{100ms}, Duration{2s}));
}

void await_quota_cluster(FailoverCluster& cluster, QuotaUsers& users) {
  users.settle();
  cluster.run_until("the slots have moved", 30s, [&] {
    const TopologyPtr newest = cluster.newest();
    return newest->placement == 0 || newest->slots == newest->goal;
  });
  cluster.run_for(3s);
}

/// Half of the seeds have partitions and frozen nodes too, and so only the weaker bound.
void quotas_hold_under_random_faults(FailoverCluster& cluster) {
  constexpr std::size_t kWriters = 3;
  constexpr std::uint64_t kLimit = kQuotaBytes / 3;
  constexpr std::uint64_t kInFlight = (3 + 2 * kWriters) * 2 * kQuotaRecord;  // requests and transactions
  const bool may_partition = cluster.random().chance(500'000);
  const std::uint64_t sides = may_partition ? 3 : 1;
  QuotaUsers users(cluster);
  users.set({"c/", kLimit, true});
  users.set({"q/", kLimit});
  users.set({"q/1", kLimit / 8});
  cluster.world().set_faults(
      {.drop_per_million = 10'000, .duplicate_per_million = 10'000, .slow_per_million = 2'000});
  if (cluster.random().chance(500'000)) cluster.world().slow_reads(1ms);
  users.keep_below("q/", sides * (kLimit + kLimit / 5) + kInFlight);
  users.keep_below("c/", sides * (kLimit + 3 * kLimit / 10) + kInFlight);
  for (const char* prefix : {"c/", "q/"})
    users.start_writers(kWriters, 60ms, [&cluster, prefix] { return any_writes(cluster.random(), prefix); });
  cluster.run_for(2s);
  for (int fault = 0; fault < 6; ++fault) strike_quota_cluster(cluster, may_partition);
  cluster.world().heal();
  users.stop_writers();
  await_quota_cluster(cluster, users);
  users.expect_exact_counts();
  users.expect_between("c/", kLimit / 2, kLimit);
  if (users.answers(Errc::disk_full) == 0) cluster.violated("no write was refused");
}

/// Random keys, sizes and nested limits. Slow reports keep eviction running while the faults strike.
void eviction_follows_the_model(FailoverCluster& cluster) {
  const std::vector<std::string> inner_first{"c/a/x/y/", "c/a/x/", "c/a/", "c/{b}/", "c/"};
  Random& random = cluster.random();
  QuotaUsers users(cluster);
  if (random.chance(500'000)) users.set({"c/", 10 * kQuotaBytes, true});
  for (std::uint64_t i = 0; i < 300; ++i) {
    const std::string key = inner_first[random.below(inner_first.size())] + std::to_string(i);
    const Duration ttl = random.chance(50'000) ? Duration{} : 1h + std::chrono::minutes(i * 131 % 307);
    users.expect(Errc::ok, {{key, 20 + random.below(random.chance(50'000) ? 1000 : 160), ttl}});
  }
  const QuotaUsers::Truth before = users.truth("c/");
  if (random.chance(500'000)) cluster.world().slow_reads(1ms);
  users.delay_reports(random.between(Duration{}, Duration{300ms}));
  for (const std::string& prefix : inner_first) {
    const std::uint64_t limit = 1 + users.truth(prefix).bytes * (10 + random.below(90)) / 100;
    users.set({prefix, limit, prefix == "c/" || random.chance(700'000)});
  }
  cluster.world().set_faults({.drop_per_million = 10'000, .duplicate_per_million = 10'000});
  cluster.run_for(random.between(Duration{}, Duration{1s}));
  const std::uint64_t faults = cluster.newest()->nodes.size() == 1 ? 0 : random.below(4);
  for (std::uint64_t fault = 0; fault < faults; ++fault) strike_quota_cluster(cluster, true);
  cluster.world().heal();
  await_quota_cluster(cluster, users);
  expect_model(cluster, users, before);
}

Scenario with_quotas(const char* name, void (*script)(FailoverCluster&), std::size_t nodes = 3) {
  return {.name = name,
          .script = script,
          .members = nodes,
          .keepers = std::min<std::size_t>(nodes, 3),
          .first_keeper = 1,
          .shards = std::max<std::size_t>(nodes, 3),
          .has_readers = true,
          .spreads_slots = true,
          .shares_nodes = true,
          .spreads_primaries = true,
          .set_limits = [](NodeOptions& options) {
            options.copy.max_bytes = 4 << 20;  // so that checkpoints hardly slow the writers
            options.primary.quotas.keys_per_step = 4;
            options.primary.quotas.max_victims = 8;
          }};
}

/// The queues of victims are limited by their memory, and not by a number of keys.
Scenario with_little_memory(Scenario scenario) {
  scenario.set_limits = [](NodeOptions& options) {
    options.copy.max_bytes = 4 << 20;
    options.primary.quotas.keys_per_step = 4;
    options.primary.quotas.memory = make_budget(16 << 10);
  };
  return scenario;
}

}  // namespace

const std::vector<Scenario>& quota_scenarios() {
  static const std::vector<Scenario> kAll = {
      with_quotas("quota-refuses-only-growth", quota_refuses_only_growth),
      with_quotas("tag-takes-its-whole-quota", tag_takes_its_whole_quota),
      with_quotas("writers-outrun-the-reports", writers_outrun_the_reports),
      with_quotas("count-runs-beside-writes", count_runs_beside_writes),
      with_quotas("full-quota-holds-through-restarts", full_quota_holds_through_restarts),
      with_quotas("silent-nodes-block-nobody", silent_nodes_block_nobody),
      with_quotas("cache-stays-at-its-size", cache_stays_at_its_size),
      with_quotas("cache-without-victims-refuses", cache_without_victims_refuses),
      with_quotas("one-byte-of-excess-costs-one-key", one_byte_of_excess_costs_one_key),
      with_quotas("cache-shrinks-to-a-lower-limit", cache_shrinks_to_a_lower_limit),
      with_quotas("keys-expire-together", keys_expire_together),
      with_quotas("busy-inner-cache-spares-its-sibling", busy_inner_cache_spares_its_sibling),
      with_quotas("excess-waits-for-a-silent-shard", excess_waits_for_a_silent_shard),
      with_quotas("idle-quota-catches-up-after-silence", idle_quota_catches_up_after_silence),
      with_quotas("unused-quotas-stay-out-of-rounds", unused_quotas_stay_out_of_rounds),
      with_quotas("status-tells-of-new-victims", status_tells_of_new_victims),
      with_little_memory(with_quotas("eviction-model-on-one-node", eviction_follows_the_model, 1)),
      with_quotas("eviction-model-on-three-nodes", eviction_follows_the_model, 3),
      with_quotas("eviction-model-on-five-nodes", eviction_follows_the_model, 5),
      with_quotas("moving-slots-count-once", moving_slots_count_once),
      with_quotas("quotas-hold-under-random-faults", quotas_hold_under_random_faults),
  };
  return kAll;
}

}  // namespace dkv::sim
