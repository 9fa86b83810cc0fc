#include "gateway/coordinator/client_pool.hpp"

#include <algorithm>

#include "gateway/coordinator/errors.hpp"

namespace dkv {

namespace {
// Of the threads that serve requests, so many may wait for a client until the deadline.
constexpr std::size_t kMostWaiting = 16;
// The others wait only while clients become free: without any for so long, a shard is down.
constexpr std::chrono::milliseconds kStandstill{250};

bool is_primary_at(Client& client, const std::string& endpoint, ShardId shard) {
  const auto status = client.status(endpoint);
  return status &&
         std::any_of(status->members.begin(), status->members.end(),
                     [&](const MemberStatus& member) { return member.shard == shard && member.primary; });
}
}  // namespace

template <class Call>
auto ClientPool::with_client(const Call& call) -> decltype(call(std::declval<Client&>())) {
  auto client = take();
  if (!client) return too_many_requests();
  try {
    auto answer = call(*client);
    give_back(std::move(client));
    return answer;
  } catch (...) {
    give_back(std::nullopt);  // its place, for a new one
    throw;
  }
}

Result<ScanResult> ClientPool::scan(const ScanOptions& options) {
  return with_client([&](Client& client) { return client.scan(options); });
}

Result<std::string> ClientPool::hand_over(const rpc::Control& command) {
  return with_client([&](Client& client) -> Result<std::string> {
    const auto topology = client.topology_of(options_.seeds.front());
    if (!topology) return topology.error();
    const ShardInfo* shard = (*topology)->find_shard(command.shard);
    if (shard == nullptr) return Error{Errc::bad_request, "there is no shard \"" + command.shard + '"'};
    if (shard->replicas.empty())
      return Error{Errc::bad_request, "shard " + shard->name + " has no replica to fail over to"};
    const NodeInfo& primary = *(*topology)->find_node(shard->primary);
    // Asked of the primary itself, because this node's topology may be behind.
    if (primary.name == command.node && is_primary_at(client, primary.rpc, shard->id))
      return primary.name + " is already the primary of shard " + shard->name;
    return client.control(primary.rpc, command);
  });
}

Result<LeasePage> ClientPool::list_leases(const LeaseListing& listing) {
  return with_client([&](Client& client) -> Result<LeasePage> {
    if (const auto topology = client.topology_of(options_.seeds.front()); !topology) return topology.error();
    return LeaseOperator(client).list(listing);
  });
}

Result<lease_admin::Entry> ClientPool::revoke_lease(const LeaseId& lease, bool ends_now) {
  return with_client([&](Client& client) -> Result<lease_admin::Entry> {
    if (const auto topology = client.topology_of(options_.seeds.front()); !topology) return topology.error();
    const auto entries = LeaseOperator(client).revoke({&lease, 1}, ends_now);
    if (!entries) return entries.error();
    return entries->front();
  });
}

std::optional<Client> ClientPool::take() {
  std::unique_lock lock(mutex_);
  if (free_.empty() && made_ == most_) {
    const bool is_patient = waiting_ < kMostWaiting;
    const auto deadline = Clock::now() + options_.deadline;
    ++waiting_;
    while (free_.empty() && made_ == most_ && !stopped_) {
      const auto until = is_patient ? deadline : std::min(deadline, moved_on_ + kStandstill);
      if (Clock::now() >= until) break;
      freed_.wait_until(lock, until);
    }
    --waiting_;
  }
  if (stopped_) return std::nullopt;
  if (!free_.empty()) {
    // The one used last: its connections and its topology are the newest.
    std::optional<Client> client(std::move(free_.back()));
    free_.pop_back();
    return client;
  }
  if (made_ == most_) return std::nullopt;
  std::optional<Client> client(std::in_place, options_);
  ++made_;
  moved_on_ = Clock::now();
  return client;
}

void ClientPool::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  freed_.notify_all();
}

void ClientPool::give_back(std::optional<Client> client) {
  const std::lock_guard lock(mutex_);
  if (client) {
    free_.push_back(std::move(*client));
  } else {
    --made_;
  }
  moved_on_ = Clock::now();
  freed_.notify_one();
}

}  // namespace dkv
