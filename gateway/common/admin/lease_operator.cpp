#include "gateway/common/admin/lease_operator.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <thread>

#include "gateway/client/client.hpp"
#include "gateway/common/admin/errors.hpp"
#include "messages/compat.hpp"
#include "topology/access/credentials.hpp"

namespace dkv {

namespace {

// Longer than a failover. It counts from the first failure.
constexpr std::chrono::seconds kLeaseRetryTime{4};
constexpr std::chrono::milliseconds kLeaseRetryPause{100};
constexpr std::size_t kKeysPerListedLease = 5;
constexpr std::size_t kKeysOfOneLease = 1'000;

std::uint64_t full_coverage() {
  static const std::uint64_t kSum = [] {
    std::uint64_t sum = 0;
    for (SlotId slot; slot.value < std::uint16_t{kSlotCount}; ++slot.value)
      sum += lease_admin::coverage_of(slot);
    return sum;
  }();
  return kSum;
}

void add_shard_part(const lease_admin::Entry& part, const std::string& shard, ListedLease& lease) {
  if (part.left_ms != 0) {
    lease.left_ms = part.left_ms;
    lease.owner = part.owner;
    lease.is_revoked = part.is_revoked;
    lease.shard = shard;
  }
  lease.key_count += part.key_count;
  lease.has_more_keys = lease.has_more_keys || part.has_more_keys;
  lease.keys.insert(lease.keys.end(), part.keys.begin(), part.keys.end());
  lease.waiters += part.waiters;
  if (lease.waits_for.empty()) lease.waits_for = part.waits_for;
}

}  // namespace

Result<LeasePage> LeaseOperator::list(const LeaseListing& listing) {
  if (const auto begun = begin(); !begun) return begun.error();
  LeasePage page;
  std::set<LeaseId> ids;
  if (listing.only) {
    ids.insert(listing.only);
  } else {
    const auto answers = ask_all({.after = listing.after, .limit = listing.limit}, page);
    if (!answers) return answers.error();
    for (const auto& [shard, answer] : *answers) {
      for (const lease_admin::Entry& entry : answer->entries) ids.insert(entry.id);
    }
  }
  for (auto id = ids.begin(); id != ids.end() && page.leases.size() < listing.limit; ++id)
    page.leases.emplace_back().id = *id;
  if (!listing.only && page.leases.size() == listing.limit) page.next = page.leases.back().id;
  if (const auto described = describe(listing, page); !described) return described.error();
  if (listing.only && page.leases.empty()) {
    const std::string& home = topology_->find_shard(topology_->slots[listing.only.slot.value])->name;
    if (std::ranges::count(page.unavailable_shards, home) != 0)
      return Error{Errc::unavailable, "shard " + home + ", which has the lease, does not answer"};
    return Error{Errc::lease_ended, "lease " + to_string(listing.only) + " has ended"};
  }
  if (const auto named = name_owners(page); !named) return named.error();
  return page;
}

/// Drops the leases that have ended meanwhile.
Result<void> LeaseOperator::describe(const LeaseListing& listing, LeasePage& page) {
  if (page.leases.empty()) return {};
  lease_admin::Query query{.step = lease_admin::Step::describe,
                           .limit = listing.only ? kKeysOfOneLease : kKeysPerListedLease};
  for (const ListedLease& lease : page.leases) query.leases.push_back(lease.id);
  const auto answers = ask_all(query, page);
  if (!answers) return answers.error();
  for (const auto& [shard, answer] : *answers) {
    for (std::size_t i = 0; i < std::min(answer->entries.size(), page.leases.size()); ++i)
      add_shard_part(answer->entries[i], topology_->find_shard(shard)->name, page.leases[i]);
  }
  std::erase_if(page.leases, [](const ListedLease& lease) { return lease.left_ms == 0; });
  for (ListedLease& lease : page.leases) {
    std::ranges::sort(lease.keys);
    lease.keys.resize(std::min<std::size_t>(lease.keys.size(), query.limit));
  }
  return {};
}

Result<void> LeaseOperator::name_owners(LeasePage& page) {
  if (std::ranges::all_of(page.leases, [](const ListedLease& lease) { return lease.owner == 0; })) return {};
  const auto whole = client_.whole_topology_of(responsive_);
  if (!whole) return whole.error();
  std::map<std::uint64_t, std::string> names{{0, ""}};
  if (whole->users.empty()) names.emplace(lease_owner_of(kFirstAdminName), kFirstAdminName);
  for (const User& user : whole->users) names.emplace(lease_owner_of(user.name), user.name);
  for (ListedLease& lease : page.leases)
    lease.owner_name = names.try_emplace(lease.owner, "(removed)").first->second;
  return {};
}

Result<std::vector<lease_admin::Entry>> LeaseOperator::revoke(std::span<const LeaseId> leases,
                                                              bool ends_now) {
  if (const auto begun = begin(); !begun) return begun.error();
  std::set<LeaseId> pending(leases.begin(), leases.end());
  std::vector<lease_admin::Entry> entries;
  std::optional<Error> failure;
  do {
    Queries queries;
    for (const LeaseId& id : pending) {
      lease_admin::Query& query = queries[topology_->slots[id.slot.value]];
      query.step = ends_now ? lease_admin::Step::revoke_now : lease_admin::Step::revoke;
      query.leases.push_back(id);
    }
    for (const auto& [shard, answer] : ask(queries)) {
      if (!answer && !is_transient(answer.error())) return answer.error();
      if (!answer) {
        failure = answer.error();
        continue;
      }
      for (const lease_admin::Entry& entry : answer->entries) {
        if (pending.erase(entry.id) != 0) entries.push_back(entry);
      }
    }
  } while (!pending.empty() && may_retry());
  if (!pending.empty()) {
    return Error{Errc::unknown_outcome,
                 "the revocation is not confirmed; repeat it: " + (failure ? failure->message : "no answer")};
  }
  std::ranges::sort(entries, {}, &lease_admin::Entry::id);
  return entries;
}

// ---- asking the shards

Result<void> LeaseOperator::begin() {
  retries_end_ = limit_ ? std::chrono::steady_clock::now() + *limit_ : decltype(retries_end_){};
  const auto known = client_.topology();
  if (!known) return known.error();
  topology_ = *known;
  return {};
}

/// Fetches the topology too. It prefers a node that answers, because a dead one costs the client's deadline.
bool LeaseOperator::may_retry() {
  const auto now = std::chrono::steady_clock::now();
  if (retries_end_ == decltype(retries_end_){}) retries_end_ = now + kLeaseRetryTime;
  if (now >= retries_end_) return false;
  std::this_thread::sleep_for(kLeaseRetryPause);
  const std::vector<NodeInfo> nodes = topology_->nodes;
  for (std::size_t tries = 0; tries <= nodes.size(); ++tries) {
    if (responsive_.empty()) responsive_ = nodes[next_node_++ % nodes.size()].rpc;
    if (const auto newest = client_.topology_of(responsive_)) {
      topology_ = *newest;
      return true;
    }
    responsive_.clear();
    if (std::chrono::steady_clock::now() >= retries_end_) break;
  }
  return false;
}

LeaseOperator::Answers LeaseOperator::ask(const Queries& queries) {
  std::vector<MaintenanceCall> calls;
  for (const auto& [shard, query] : queries) {
    const NodeInfo* primary = topology_->find_node(topology_->find_shard(shard)->primary);
    calls.push_back({primary->rpc, {shard, rpc::Service::leases, encode(query)}});
  }
  const auto replies = client_.maintain(std::move(calls));
  Answers answers;
  responsive_.clear();
  for (const auto& [shard, query] : queries) {
    const Result<std::string>& reply = replies[answers.size()];
    const std::string& primary = topology_->find_node(topology_->find_shard(shard)->primary)->rpc;
    if (reply) {
      responsive_ = primary;
      answers.emplace(shard, lease_admin::decode_answer(*reply));
      continue;
    }
    Error error = reply.error();
    error.message = "shard " + topology_->find_shard(shard)->name + ": " + error.message;
    answers.emplace(shard, std::move(error));
  }
  return answers;
}

/// Asks all shards again until their answers cover each slot once. Returns only answers that are no errors.
/// Shards that stay silent are added to the page, and are not asked again for it.
Result<LeaseOperator::Answers> LeaseOperator::ask_all(const lease_admin::Query& query, LeasePage& page) {
  Answers answers;
  std::vector<std::string> silent;
  do {
    Queries queries;
    for (const ShardId shard : std::set<ShardId>(topology_->slots.begin(), topology_->slots.end())) {
      if (std::ranges::count(page.unavailable_shards, topology_->find_shard(shard)->name) == 0)
        queries.emplace(shard, query);
    }
    answers = ask(queries);
    silent.clear();
    std::uint64_t coverage = 0;
    for (const auto& [shard, answer] : answers) {
      if (!answer && !is_transient(answer.error()) && answer.error().code != Errc::corrupt)
        return answer.error();
      if (!answer) silent.push_back(topology_->find_shard(shard)->name);
      if (answer) coverage += answer->coverage;
    }
    if (silent.empty() && (coverage == full_coverage() || !page.unavailable_shards.empty())) return answers;
  } while (may_retry());
  if (silent.empty()) return Error{Errc::unavailable, "slots are moving between shards; retry"};
  page.unavailable_shards.insert(page.unavailable_shards.end(), silent.begin(), silent.end());
  std::erase_if(answers, [](const auto& one) { return !one.second; });
  return answers;
}

}  // namespace dkv
