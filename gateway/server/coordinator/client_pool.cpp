#include "gateway/server/coordinator/client_pool.hpp"

#include "gateway/common/admin/errors.hpp"
#include "gateway/server/coordinator/shard_outages.hpp"

namespace dkv {

template <class Call>
auto ClientPool::with_client(const Call& call, std::uint64_t sender) -> decltype(call(std::declval<Client&>())) {
  auto client = take();
  if (!client) return too_many_requests();
  try {
    client->link->set_sender(sender);
    auto answer = call(client->client);
    client->link->abandon();
    give_back(std::move(client));
    return answer;
  } catch (...) {
    give_back(std::nullopt);  // its place, for a new one
    throw;
  }
}

Result<ScanResult> ClientPool::scan(const ScanOptions& options) {
  const auto read_page = [&](Client& client) -> Result<ScanResult> {
    auto topology = client.topology();
    // An idle client has missed failovers, and would wait for a former primary.
    if (topology && router_.outages && (*topology)->version < router_.outages->topology_version())
      topology = client.topology_of(options_.seeds.front());
    return topology ? client.scan(options) : topology.error();
  };
  return with_client(read_page, options.sender);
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
    auto done = client.control(primary.rpc, command);
    if (!done || primary.name != command.node) return done;
    return primary.name + " is already the primary of shard " + shard->name;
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

std::optional<ClientPool::Linked> ClientPool::take() {
  std::unique_lock lock(mutex_);
  freed_.wait_for(lock, options_.deadline, [this] { return !free_.empty() || made_ < most_ || stopped_; });
  if (stopped_) return std::nullopt;
  if (!free_.empty()) {
    // The one used last: its connections and its topology are the newest.
    std::optional<Linked> client(std::move(free_.back()));
    free_.pop_back();
    return client;
  }
  if (made_ == most_) return std::nullopt;
  auto link = std::make_shared<RouterLink>(router_);
  ClientOptions options = options_;
  options.local_node = [link] { return link; };
  std::optional<Linked> client(Linked{std::move(link), Client(std::move(options))});
  ++made_;
  return client;
}

void ClientPool::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  freed_.notify_all();
}

void ClientPool::give_back(std::optional<Linked> client) {
  const std::lock_guard lock(mutex_);
  if (client) {
    free_.push_back(std::move(*client));
  } else {
    --made_;
  }
  freed_.notify_one();
}

}  // namespace dkv
