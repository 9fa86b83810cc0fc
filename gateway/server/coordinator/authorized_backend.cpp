#include "gateway/server/coordinator/authorized_backend.hpp"

#include <future>
#include <utility>

#include "actors/runtime/traffic_sampler.hpp"
#include "gateway/client/requests/remove_all.hpp"
#include "gateway/server/coordinator/forwarding.hpp"
#include "gateway/server/coordinator/shard_outages.hpp"
#include "messages/authorizer.hpp"
#include "messages/own_bytes.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv {

namespace {

/// The range without the cursor, which can only narrow it. So every page gets the same decision.
template <class Options>
KeyRange whole_range(const Options& options) {
  ScanOptions whole;
  whole.prefix = options.prefix;
  whole.start = options.start;
  whole.end = options.end;
  return range_of(whole);
}

/// Executes a batch on the owners of its keys, and waits.
rpc::Reply execute_batch(Backend& backend, rpc::Request batch, std::chrono::milliseconds timeout,
                         std::uint64_t sender) {
  const rpc::Reply none{0, rpc::no_reply(rpc::has_writes(batch))};
  const auto promise = std::make_shared<std::promise<rpc::Reply>>();
  std::future<rpc::Reply> future = promise->get_future();
  std::vector<ClusterRequest> requests;
  requests.push_back(
      {make_call(std::move(batch), [promise](CallPtr call) { promise->set_value(std::move(call->reply)); }),
       std::chrono::steady_clock::now() + timeout});
  requests.front().call->origin.sender = sender;
  backend.submit_to_cluster(std::move(requests));
  return future.wait_for(timeout + kForwardSlack) == std::future_status::ready ? future.get() : none;
}

}  // namespace

Result<void> AuthorizedBackend::admit(UserRole role) const { return audited(authorize(caller_, role)); }

Result<void> AuthorizedBackend::admit(const Operation& operation, OnceId& once) const {
  if (caller_ == nullptr) return {};
  once.client_id = scoped_client_id(caller_, once.client_id);
  return audited(authorize(caller_, operation));
}

Result<void> AuthorizedBackend::admit(rpc::Request& batch) const {
  batch.client_id = scoped_client_id(caller_, batch.client_id);
  for (Operation& operation : batch.operations) scope_lease(caller_, operation);
  return audited(authorize(caller_, batch));
}

std::vector<OperationResult> AuthorizedBackend::refusal_of(const rpc::Request& batch) const {
  return forbidden_results(caller_, batch.operations);
}

Result<void> AuthorizedBackend::admit_again(const Operation& operation) const {
  if (caller_ == nullptr) return {};
  const auto present = access_->refresh(caller_);
  return present ? audited(authorize(*present, operation), *present) : audited(present.error(), nullptr);
}

Result<void> AuthorizedBackend::admit_watch(std::string_view prefix) const {
  return audited(authorize_watch(caller_, prefix));
}

rpc::Reply AuthorizedBackend::call(rpc::Request request, std::chrono::milliseconds timeout,
                                   Scope scope) const {
  DKV_ASSERT(request.type != rpc::Type::operations);
  if (const auto allowed = audited(authorize(caller_, request)); !allowed)
    return {request.request_id, allowed.error()};
  if (access_ != nullptr && request.control) access_->log_command(caller_, address_, *request.control);
  rpc::Reply reply = backend_.call(std::move(request), timeout, scope);
  if (auto* status = std::get_if<NodeStatus>(&reply.body))
    status->security = access_ != nullptr ? access_->status() : open_node_status();
  return reply;
}

Result<RemovedKeys> AuthorizedBackend::delete_range(const RemoveOptions& range, AckMode ack,
                                                    const std::shared_ptr<Session>& session,
                                                    std::chrono::milliseconds timeout,
                                                    std::uint64_t sender) const {
  if (const auto allowed = audited(authorize(caller_, whole_range(range), Access::write)); !allowed)
    return allowed.error();
  ShardOutages* const outages = backend_.outages();
  bool is_first = true;
  bool is_logged = access_ == nullptr;
  const auto log_once = [&] {
    if (!std::exchange(is_logged, true)) access_->log_range_delete(caller_, address_, whole_range(range));
  };
  const auto scan_page = [&](ScanOptions page) {
    page.sender = sender;
    page.fails_fast = std::exchange(is_first, false);
    return backend_.scan(page);
  };
  const auto execute_deletes = [&](const std::vector<Operation>& deletes) {
    log_once();
    rpc::Request batch;
    batch.ack = ack;
    batch.operations = deletes;
    const auto keys = std::make_shared<std::string>();
    own_bytes(batch.operations, *keys);
    batch.owner = keys;
    batch.session = session;
    rpc::Reply reply = execute_batch(backend_, std::move(batch), timeout, sender);
    if (TrafficSampler* sampler = backend_.sampler(); sampler != nullptr && sampler->is_on())
      SampledRequest(*sampler, caller_, address_, deletes).finish(reply);
    if (session && reply.session) session->take(*reply.session);
    auto results = results_of(std::move(reply.body), deletes.size());
    if (outages != nullptr) outages->note_writes(deletes, results, ack);
    return results;
  };
  const auto delete_writable = [&](std::vector<Operation> deletes) {
    const auto writable = outages != nullptr ? outages->erase_unwritable(deletes, ack) : Result<void>();
    auto results = deletes.empty() ? std::vector<OperationResult>() : execute_deletes(deletes);
    if (!writable)
      results.push_back(OperationResult::failed(writable.error().code, writable.error().message));
    return results;
  };
  // The client libraries ask another node too after half of `timeout`, and would then miscount.
  auto removed =
      remove_all(range, std::chrono::steady_clock::now() + timeout / 4, scan_page, delete_writable);
  // An attempt that is repeated has deleted nothing, and would fill the audit log.
  if (!is_first && (removed || removed.error().code != Errc::repeat)) log_once();
  return removed;
}

std::vector<OperationResult> AuthorizedBackend::execute(rpc::Request batch, std::chrono::milliseconds timeout,
                                                        std::uint64_t sender) const {
  const std::size_t count = batch.operations.size();
  if (const auto allowed = admit(batch); !allowed) return results_of(allowed.error(), count);
  return results_of(execute_batch(backend_, std::move(batch), timeout, sender).body, count);
}

Result<ScanResult> AuthorizedBackend::scan(const ScanOptions& options) const {
  if (const auto allowed = audited(authorize(caller_, whole_range(options), Access::read)); !allowed)
    return allowed.error();
  return backend_.scan(options);
}

Result<void> AuthorizedBackend::admit_queue_counts() const {
  if (caller_ != nullptr && !access_->is_current(caller_))
    return Error{Errc::unavailable, "this node has not reached the cluster's keepers yet"};
  return admit(UserRole::monitor);
}

Result<ScanResult> AuthorizedBackend::scan_for_queue_counts(const ScanOptions& options) const {
  if (const auto allowed = admit_queue_counts(); !allowed) return allowed.error();
  return backend_.scan(options);
}

Result<LeasePage> AuthorizedBackend::list_leases(const LeaseListing& listing) const {
  if (const auto allowed = admit(UserRole::admin); !allowed) return allowed.error();
  return backend_.list_leases(listing);
}

Result<lease_admin::Entry> AuthorizedBackend::revoke_lease(const LeaseId& lease, bool ends_now) const {
  if (const auto allowed = admit(UserRole::admin); !allowed) return allowed.error();
  if (access_ != nullptr) {
    const lease_admin::Query query{ends_now ? lease_admin::Step::revoke_now : lease_admin::Step::revoke,
                                   {lease}};
    access_->log_maintenance(caller_, address_, {ShardId{}, rpc::Service::leases, encode(query)}, {});
  }
  return backend_.revoke_lease(lease, ends_now);
}

Result<std::string> AuthorizedBackend::metrics() const {
  if (const auto allowed = admit(UserRole::monitor); !allowed) return allowed.error();
  return backend_.metrics();
}

Result<ClusterReport> AuthorizedBackend::cluster_report() const {
  if (const auto allowed = admit(UserRole::monitor); !allowed) return allowed.error();
  return backend_.cluster_report();
}

Result<std::string> AuthorizedBackend::slow_requests() const {
  if (const auto allowed = admit(UserRole::monitor); !allowed) return allowed.error();
  return backend_.slow_requests(authorize(caller_, UserRole::admin).has_value());
}

Result<std::string> AuthorizedBackend::top(std::size_t limit) const {
  if (const auto allowed = admit(UserRole::monitor); !allowed) return allowed.error();
  return backend_.top(limit, authorize(caller_, UserRole::admin).has_value());
}

Result<std::vector<User>> AuthorizedBackend::users() const {
  if (const auto allowed = admit(UserRole::admin); !allowed) return allowed.error();
  if (access_ == nullptr)
    return Error{Errc::bad_request, "this node is open and has no users: start it with --credentials"};
  return access_->users();
}

bool AuthorizedBackend::is_ready(std::chrono::milliseconds timeout) const {
  rpc::Request request;
  request.type = rpc::Type::status;
  const rpc::Reply reply = backend_.call(std::move(request), timeout, Scope::node);
  const auto* status = std::get_if<NodeStatus>(&reply.body);
  return status != nullptr && status->ready;
}

Result<void> AuthorizedBackend::audited(Result<void> decision, const Caller& caller) const {
  if (decision || access_ == nullptr) return decision;
  const std::string& why = decision.error().message;
  access_->log_refusal("http", address_, why);
  if (access_->is_current(caller)) return decision;
  return Error{Errc::unavailable, why + ", but this node has not reached the cluster's keepers yet"};
}

}  // namespace dkv
