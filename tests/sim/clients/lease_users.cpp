#include "tests/sim/clients/lease_users.hpp"

#include <array>

namespace dkv::sim {

namespace {
constexpr std::size_t kContenders = 6;
constexpr std::size_t kServices = 3;
constexpr std::size_t kObservers = 3;
constexpr std::size_t kLocks = 2;
constexpr std::array<Duration, 4> kLeaseTtls = {2s, 2s, 4s, 8s};
}  // namespace

LeaseUsers::LeaseUsers(FailoverCluster& cluster, std::uint64_t seed, TimePoint until, bool is_calm)
    : cluster_(cluster),
      random_(seed ^ 0x1ea5e),
      until_(until),
      lost_per_million_(is_calm || one_in(2) ? 0 : 20'000),
      clients_(kContenders + kServices + kObservers) {
  // The numbers spread the keys over other shards in each run.
  const auto new_key = [&](std::string_view prefix, std::size_t number) {
    return std::string(prefix) + std::to_string(100 * random_.below(100) + number);
  };
  for (std::size_t i = 0; i < kLocks; ++i) {
    locks_.push_back(new_key(LeaseHistory::kKeys, i));
    counters_.push_back(new_key(LeaseHistory::kCounters, i));
  }
  for (std::size_t i = 0; i < kServices; ++i) services_.push_back(new_key(LeaseHistory::kKeys, kLocks + i));
  for (std::size_t user = 0; user < clients_.size(); ++user) restart(user);
  cluster_.world().at(until_, [this] { clients_.clear(); });
  disturb();
}

void LeaseUsers::restart(std::size_t user) {
  clients_[user] = std::make_unique<LeaseClient>(cluster_, one_in(3) ? LeaseClient::kSlowClock : 1);
  clients_[user]->lost_per_million = lost_per_million_;
  start_later(user)();
}

void LeaseUsers::disturb() {
  SimWorld& world = cluster_.world();
  if (world.now() >= until_) return;
  world.at(world.now() + up_to(longest_calm_), [this] { disturb(); });
  const std::size_t user = random_.below(clients_.size());
  LeaseClient& client = *clients_[user];
  if (client.has_lease() && one_in(4)) return client.be_revoked();
  if (one_in(3)) return restart(user);
  // It may be paused just now, and then it gives up afterwards.
  if (one_in(2))
    return client.after({}, [this, &client, user] {
      if (client.is_acquiring()) client.give_up(start_later(user));
    });
  client.pause(up_to(one_in(2) ? 1s : 10s));
}

LeaseClient::Then LeaseUsers::start_later(std::size_t user) {
  return [this, user] { clients_[user]->after(up_to(500ms), [this, user] { start(user); }); };
}

void LeaseUsers::start(std::size_t user) {
  LeaseClient& client = *clients_[user];
  if (user >= kContenders + kServices) return observe(user, any_of(one_in(2) ? locks_ : services_));
  const std::size_t lock = random_.below(kLocks);
  const auto use = [this, &client, user, lock] {
    if (user >= kContenders) return serve(user);
    client.acquire(locks_[lock], one_in(3) ? up_to(1s) : 30s, [this, user, lock] { work(user, lock); });
  };
  if (client.has_lease()) return use();
  client.grant(kLeaseTtls.at(random_.below(kLeaseTtls.size())),
               one_in(2) ? locks_[lock] : std::to_string(random_.next()), use);
}

/// A holder looks at its clock before each round, and may be paused at any point after that.
void LeaseUsers::work(std::size_t user, std::size_t lock) {
  LeaseClient& client = *clients_[user];
  const auto leave = [this, &client, user] {
    one_in(2) ? client.revoke(start_later(user)) : start_later(user)();
  };
  if (!client.has_token()) return leave();
  if (!client.trusts_lock() || one_in(2)) return client.release(leave);
  client.read_counter(counters_[lock], [this, &client, user, lock] {
    if (one_in(20)) client.pause(up_to(6s));
    client.after(up_to(100ms), [this, &client, user, lock] {
      client.write_counter(counters_[lock], [this, user, lock] { work(user, lock); });
    });
  });
}

void LeaseUsers::serve(std::size_t user) {
  LeaseClient& client = *clients_[user];
  if (!client.has_lease() || one_in(6)) return client.revoke(start_later(user));
  std::vector<std::string> keys = {any_of(services_), any_of(services_)};
  if (keys[0] == keys[1] || one_in(2)) keys.pop_back();
  client.put(keys, !one_in(4), [this, &client, user] {
    client.after(up_to(one_in(2) ? 200ms : 4000ms), [this, user] { serve(user); });
  });
}

void LeaseUsers::observe(std::size_t user, const std::string& key) {
  LeaseClient& client = *clients_[user];
  client.observe(key, up_to(10s), [this, &client, user, &key] {
    client.after(up_to(200ms), [this, user, &key] { observe(user, key); });
  });
}

}  // namespace dkv::sim
