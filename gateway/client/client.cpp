#include "gateway/client/client.hpp"

#include <algorithm>

#include "gateway/client/requests/dispatcher.hpp"
#include "gateway/client/requests/remove_all.hpp"
#include "gateway/client/requests/request_options.hpp"
#include "gateway/client/requests/scan_round.hpp"
#include "messages/compat_requests.hpp"
#include "messages/limits.hpp"
#include "topology/codec.hpp"
#include "topology/identity.hpp"
#include "topology/inner.hpp"

namespace dkv {

using client::Clock;
using client::Time;

namespace {
// The random pause before a transaction reruns is at most this long. The limit doubles each time.
constexpr std::chrono::milliseconds kFirstRerunPause{4};
constexpr std::chrono::milliseconds kLongestRerunPause{128};

/// All of them, whatever the number of shards, which are each asked for as much as a page may hold.
constexpr std::size_t kMostCountedAtOnce = std::size_t{1} << 40;

/// Several shards may have the same group, so groups must be merged first.
Result<std::uint64_t> count_round(std::vector<rpc::ScanReply> pages, const ScanOptions& options,
                                  KeyRange& range) {
  if (options.delimiter.empty()) return count_pages(pages, options.reverse, range);
  std::vector<rpc::ScanItem> items;
  merge_pages(std::move(pages), options.reverse, kMostCountedAtOnce, range, items, grouping_of(options));
  return std::uint64_t{items.size()};
}

template <class Body>
Result<Body> body_of(Result<rpc::Reply> answer) {
  if (!answer) return answer.error();
  if (auto* body = std::get_if<Body>(&answer->body)) return std::move(*body);
  return Error{Errc::internal, "the node sent an unexpected reply"};
}

Result<PutResult> put_result(OperationResult result) {
  if (result.code != Errc::ok) return Error{result.code, std::move(result.message)};
  return PutResult{result.version, result.created};
}

Result<TouchResult> touch_result(OperationResult result) {
  if (result.code != Errc::ok) return Error{result.code, std::move(result.message)};
  return TouchResult{result.version};
}

rpc::Request status_request(bool whole, bool with_usage, bool with_disk, bool with_trust = false) {
  rpc::Request request;
  request.type = rpc::Type::status;
  request.whole = whole;
  request.with_usage = with_usage;
  request.with_disk = request.with_problems = request.reads_format_8 = request.with_conditions = with_disk;
  request.with_trust = with_trust;
  return request;
}

/// The bodies of the nodes' answers to the same request.
template <class Body>
std::vector<Result<Body>> ask_all(client::Dispatcher& dispatcher, std::span<const std::string> endpoints,
                                  const rpc::Request& request, std::chrono::milliseconds timeout) {
  std::vector<client::Question> questions;
  for (const std::string& endpoint : endpoints) questions.push_back({endpoint, request});
  std::vector<Result<Body>> bodies;
  for (auto& answer : dispatcher.ask_each(questions, {Clock::now() + timeout}))
    bodies.push_back(body_of<Body>(std::move(answer)));
  return bodies;
}

/// Asks for explanations too. The nodes of 0.9.0 refuse that, and are asked again without.
std::vector<Result<NodeStatus>> explained_statuses(client::Dispatcher& dispatcher,
                                                   std::span<const std::string> endpoints,
                                                   rpc::Request request, std::chrono::milliseconds timeout) {
  request.with_explanations = true;
  auto statuses = ask_all<NodeStatus>(dispatcher, endpoints, request, timeout);
  const auto is_refused = [](const auto& status) { return !status && status.error().code == Errc::bad_request; };
  std::vector<std::string> older;
  for (std::size_t i = 0; i < statuses.size(); ++i) {
    if (is_refused(statuses[i])) older.push_back(endpoints[i]);
  }
  if (older.empty()) return statuses;
  request.with_explanations = false;
  auto plain = ask_all<NodeStatus>(dispatcher, older, request, timeout);
  for (auto next = plain.begin(); auto& status : statuses) {
    if (is_refused(status)) status = std::move(*next++);
  }
  return statuses;
}
}  // namespace

Client::Client(ClientOptions options)
    : deadline_(options.deadline),
      dispatcher_(client::make_process_bound<client::Dispatcher>(std::move(options))) {}
Client::~Client() = default;
Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;

client::Dispatcher& Client::dispatcher() {
  if (dispatcher_->is_inherited()) [[unlikely]]
    *this = Client(dispatcher_->options());
  return *dispatcher_;
}

OperationResult Client::run(const Operation& operation, CallOptions options) {
  if (auto checked = check_not_timestamp(operation.ttl.ms); !checked)
    return OperationResult::failed(checked.error().code, checked.error().message);
  return std::move(execute({&operation, 1}, std::move(options)).front());
}

Result<GetResult> Client::get(std::string_view key, CallOptions options) {
  OperationResult result = run({OpCode::get, key, {}}, std::move(options));
  if (result.code != Errc::ok) return Error{result.code, std::move(result.message)};
  return GetResult{std::move(result.value), result.version, result.ttl_ms};
}

Result<RecordResult> Client::get_record(std::string_view key, CallOptions options) {
  Operation operation{OpCode::get, key, {}};
  operation.tells_type = true;
  OperationResult result = run(operation, std::move(options));
  if (result.code != Errc::ok) return Error{result.code, std::move(result.message)};
  return RecordResult{{std::move(result.value), result.version, result.ttl_ms},
                      result.content_type ? *result.content_type : "",
                      parse_lease(result.lease()).value_or(LeaseId{})};
}

Result<PutResult> Client::put(std::string_view key, std::string_view value, Condition condition, Ttl ttl,
                              CallOptions options, std::string_view content_type) {
  return put_result(
      run({OpCode::put, key, value, true, condition, 0, ttl, 0, content_type}, std::move(options)));
}

Result<PutResult> Client::put_with_lease(std::string_view key, std::string_view value, const LeaseId& lease,
                                         Condition condition, CallOptions options,
                                         std::string_view content_type) {
  Operation operation{OpCode::put, key, value, true, condition, 0, {}, 0, content_type};
  operation.attach(lease);
  return put_result(run(operation, std::move(options)));
}

Result<RemoveResult> Client::remove(std::string_view key, Condition condition, CallOptions options) {
  OperationResult result = run({OpCode::remove, key, {}, false, condition}, std::move(options));
  if (result.code != Errc::ok) return Error{result.code, std::move(result.message)};
  return RemoveResult{result.version};
}

Result<TouchResult> Client::touch(std::string_view key, Ttl ttl, CallOptions options, Condition condition) {
  return touch_result(run({OpCode::touch, key, {}, false, condition, 0, ttl}, std::move(options)));
}

Result<TouchResult> Client::touch_with_lease(std::string_view key, const LeaseId& lease, CallOptions options,
                                             Condition condition) {
  Operation operation{OpCode::touch, key, {}, false, condition};
  operation.attach(lease);
  return touch_result(run(operation, std::move(options)));
}

Result<IncrementResult> Client::increment(std::string_view key, std::int64_t amount, CallOptions options,
                                          Condition condition, Bounds bounds, Ttl ttl) {
  Operation operation{OpCode::increment, key, {}, false, condition, amount, ttl};
  operation.bounds = bounds;
  OperationResult result = run(operation, std::move(options));
  if (result.code != Errc::ok) return Error{result.code, std::move(result.message)};
  const auto number = parse_counter(result.value);
  if (!number) return Error{Errc::unknown_outcome, "the reply to an increment is not a number"};
  return IncrementResult{*number, result.version};
}

std::vector<OperationResult> Client::execute(std::span<const Operation> operations, CallOptions options) {
  return dispatcher().execute(operations, std::move(options), false);
}

std::vector<OperationResult> Client::execute_atomically(std::span<const Operation> operations,
                                                        CallOptions options) {
  return dispatcher().execute(operations, std::move(options), true);
}

Result<void> Client::run_transaction(const std::function<Result<void>(Transaction&)>& function,
                                     const CallOptions& options, std::chrono::milliseconds timeout) {
  if (options.once) return Error{Errc::bad_request, "transact() takes no idempotency key; it makes its own"};
  CallOptions each;
  each.ack = options.ack;
  each.session = options.session;
  const Time until = Clock::now() + std::min(timeout, client::kLongestTimeout);
  for (auto pause = kFirstRerunPause;; pause = std::min(2 * pause, kLongestRerunPause)) {
    Transaction transaction(*this, each);
    Result<void> done = transaction.run(function);
    if (!transaction.has_conflict() || Clock::now() >= until) return done;
    dispatcher().pause(std::min<Clock::duration>(pause, until - Clock::now()));
  }
}

std::vector<OperationResult> Client::execute_request(const rpc::Request& request,
                                                     std::shared_ptr<Session> session,
                                                     std::size_t most_value_bytes) {
  CallOptions options = client::call_options_of(request);
  options.most_value_bytes = most_value_bytes;
  options.session = std::move(session);
  auto results = dispatcher().execute(request.operations, options, request.atomic);
  const auto plain = compat::without_types(request, results);
  if (!plain) return results;
  return execute_atomically(*plain, std::move(options));
}

Ticket Client::submit_atomically(std::span<const Operation> operations, CallOptions options) {
  return dispatcher().submit(operations, std::move(options), true);
}

Ticket Client::submit(std::span<const Operation> operations, CallOptions options) {
  return dispatcher().submit(operations, std::move(options));
}

void Client::flush() { dispatcher().flush(); }

Result<Completion> Client::wait_any(std::chrono::milliseconds timeout) {
  Completion completion;
  if (auto found = wait_any(timeout, completion); !found) return found.error();
  return completion;
}

Result<void> Client::wait_any(std::chrono::milliseconds timeout, Completion& completion) {
  if (dispatcher().take_any(completion)) return {};  // without a look at the clock
  const Time until = Clock::now() + std::min(timeout, client::kLongestTimeout);
  for (bool is_first = true;; is_first = false) {
    if (dispatcher().take_any(completion)) return {};
    if (!dispatcher().has_pending())
      return Error{Errc::bad_request, "no batch is pending; call submit() first"};
    if (!is_first && Clock::now() >= until) {
      return Error{Errc::unavailable, "no batch finished within the timeout"};
    }
    dispatcher().await_any(until);
  }
}

Result<Completion> Client::wait(Ticket ticket) {
  if (auto completion = dispatcher().wait(ticket)) return std::move(*completion);
  return Error{Errc::bad_request, "the ticket is unknown, or its result was already taken"};
}

std::vector<Completion> Client::poll(std::chrono::steady_clock::time_point until) {
  return dispatcher().poll(until);
}

void Client::cancel(Ticket ticket) { dispatcher().cancel(ticket); }

Result<rpc::Reply> Client::ask(const std::string& endpoint, rpc::Type type,
                               std::shared_ptr<const rpc::Control> control) {
  rpc::Request request = type == rpc::Type::topology ? rpc::topology_request() : rpc::Request{};
  request.type = type;
  request.control = std::move(control);
  client::Question question{endpoint, std::move(request)};
  return std::move(dispatcher().ask_each({&question, 1}, {Clock::now() + deadline_}).front());
}

Result<TopologyPtr> Client::topology() { return dispatcher().await_topology(Clock::now() + deadline_); }

Result<ScanResult> Client::scan(const ScanOptions& options) {
  if (options.limit == 0 || options.limit > kMaxScanItems) {
    return Error{Errc::bad_request, "the limit of a scan must be from 1 to " + std::to_string(kMaxScanItems)};
  }
  if (options.delimiter.size() > kMaxKeyBytes)
    return Error{Errc::bad_request, "the delimiter of a scan is longer than any key"};
  if (options.only_shard_of && options.only_shard_of->value >= kWireSlots)
    return Error{Errc::bad_request, "the slot of a scan must be below " + std::to_string(kWireSlots)};
  const Time until = Clock::now() + deadline_;
  KeyRange range = range_of(options);
  ScanResult result;
  const auto session = options.session ? options.session : std::make_shared<Session>();
  std::size_t bytes = 0;
  while (!range.empty() && result.items.size() < options.limit && bytes < kScanPageBytes) {
    const std::size_t before = result.items.size();
    const std::size_t wanted = options.count_only ? kMostCountedAtOnce : options.limit - before;
    if (const auto known = topology(); !known) return known.error();
    const bool is_first = !options.count_only && options.cursor.empty() && result.place.empty();
    const bool asks_all = is_first && options.session && options.session_is_place;
    std::optional<SlotId> slot = options.only_shard_of;
    if (!slot && !asks_all) slot = slot_of_prefix(options.prefix);
    client::ScanRound round(dispatcher(), options, range, wanted, until, slot);
    auto pages = round.run(*session);
    // What there is already is a page, if a shorter one.
    if (!pages && (!result.items.empty() || result.count > 0)) break;
    if (!pages) return pages.error();
    if (options.count_only) {
      const auto counted = count_round(std::move(*pages), options, range);
      if (!counted) return counted.error();
      result.count += *counted;
      if (Clock::now() >= until - deadline_ / 2) break;
      continue;
    }
    merge_pages(std::move(*pages), options.reverse, wanted, range, result.items, grouping_of(options));
    for (std::size_t i = before; i < result.items.size(); ++i)
      bytes += result.items[i].key.size() + result.items[i].value.size();
    if (is_first) result.place = to_string(round.place(*session));
    // A second answer of a shard would take the session beyond what the first one has shown.
    if (is_first && options.session) break;
    // What has been passed is in the cursor, be it only removed keys.
    if (Clock::now() >= until) break;
  }
  if (!range.empty()) result.cursor = options.reverse ? range.high : range.low;
  return result;
}

Result<RemovedKeys> Client::remove_all(const RemoveOptions& options, const CallOptions& call) {
  return dkv::remove_all(
      options, Clock::now() + deadline_ / 2, [&](const ScanOptions& what) { return scan(what); },
      [&](const std::vector<Operation>& removes) { return execute(removes, call); });
}

Result<NodeStatus> Client::status(const std::string& endpoint) {
  return std::move(status(std::span(&endpoint, 1)).front());
}

std::vector<Result<NodeStatus>> Client::status(std::span<const std::string> endpoints) {
  return ask_all<NodeStatus>(dispatcher(), endpoints,
                             status_request(dispatcher().has_credentials(), false, false), deadline_);
}

std::vector<Result<NodeStatus>> Client::status_with_disk(std::span<const std::string> endpoints) {
  return explained_statuses(dispatcher(), endpoints, status_request(true, false, true), deadline_);
}

std::vector<Result<NodeStatus>> Client::status_with_usage(std::span<const std::string> endpoints) {
  return explained_statuses(dispatcher(), endpoints,
                            status_request(true, true, true, dispatcher().has_credentials()), deadline_);
}

std::vector<Result<NodeStatus>> Client::quotas(std::span<const std::string> endpoints) {
  rpc::Request request = status_request(true, false, true);
  request.only_quotas = true;
  return ask_all<NodeStatus>(dispatcher(), endpoints, request, deadline_);
}

namespace {
template <class Body>
std::vector<Result<std::string>> ask_for_reports(client::Dispatcher& dispatcher,
                                                 std::span<const std::string> endpoints, rpc::Type type,
                                                 bool whole, std::chrono::milliseconds timeout,
                                                 bool is_probe = false) {
  rpc::Request request;
  request.type = type;
  request.whole = whole;
  request.is_probe = is_probe;
  std::vector<Result<std::string>> reports;
  for (auto& reply : ask_all<Body>(dispatcher, endpoints, request, timeout))
    reports.push_back(reply ? Result<std::string>(std::move(reply->report)) : reply.error());
  return reports;
}
}  // namespace

std::vector<Result<std::string>> Client::slow_reports(std::span<const std::string> endpoints,
                                                      bool with_requests) {
  return ask_for_reports<rpc::SlowReply>(dispatcher(), endpoints, rpc::Type::slow, with_requests, deadline_);
}

std::vector<Result<std::string>> Client::large_replies(std::span<const std::string> endpoints) {
  return ask_for_reports<rpc::SlowReply>(dispatcher(), endpoints, rpc::Type::slow, false, deadline_, true);
}

std::vector<Result<std::string>> Client::top_reports(std::span<const std::string> endpoints, bool samples) {
  return ask_for_reports<rpc::TopReply>(dispatcher(), endpoints, rpc::Type::top, samples, deadline_);
}

Result<TopologyPtr> Client::topology_of(const std::string& endpoint) {
  auto reply = body_of<rpc::TopologyReply>(ask(endpoint, rpc::Type::topology));
  if (!reply) return reply.error();
  dispatcher().on_topology(*reply);
  return topology();
}

Result<Topology> Client::whole_topology_of(const std::string& endpoint) {
  const auto reported = ask_for_whole_topology(endpoint, false);
  if (!reported) return reported.error();
  Topology whole = *reported->topology;
  locate_sole_node(whole, endpoint);
  return whole;
}

Result<ReportedTopology> Client::reported_topology_of(const std::string& endpoint) {
  return ask_for_whole_topology(endpoint, true);
}

Result<ReportedTopology> Client::ask_for_whole_topology(const std::string& endpoint, bool with_founders) {
  rpc::Request request = rpc::whole_topology_request();
  request.with_founders = with_founders;
  const auto reply =
      std::move(ask_all<rpc::TopologyReply>(dispatcher(), {&endpoint, 1}, request, deadline_).front());
  if (!reply) return reply.error();
  auto whole = decode_topology(reply->encoded, reply->site);
  if (!whole) return whole.error();
  const TopologyPtr known = dispatcher().topology();
  if (known && membership_of(lineage_of(*whole), lineage_of(*known)) == Membership::foreign)
    return Error{Errc::unavailable, endpoint + " belongs to another cluster"};
  return ReportedTopology{std::make_shared<const Topology>(std::move(*whole)),
                          reply->founders.value_or(Founders{})};
}

Result<std::string> Client::control(const std::string& endpoint, rpc::Control control) {
  auto reply = body_of<rpc::ControlReply>(
      ask(endpoint, rpc::Type::control, std::make_shared<const rpc::Control>(std::move(control))));
  if (!reply) return reply.error();
  return std::move(reply->text);
}

std::vector<Result<std::string>> Client::maintain(std::vector<MaintenanceCall> calls) {
  std::vector<client::Question> questions;
  for (MaintenanceCall& call : calls) {
    rpc::Request request;
    request.type = rpc::Type::maintenance;
    request.read = call.read;
    request.maintenance = std::make_shared<const rpc::Maintenance>(std::move(call.request));
    questions.push_back({std::move(call.endpoint), std::move(request)});
  }
  std::vector<Result<std::string>> answers;
  const client::Patience patience{Clock::now() + deadline_, dispatcher().cluster().silence_limit()};
  for (auto& answer : dispatcher().ask_each(questions, patience)) {
    auto reply = body_of<rpc::MaintenanceReply>(std::move(answer));
    answers.push_back(reply ? Result<std::string>(std::move(reply->answer)) : reply.error());
  }
  return answers;
}

}  // namespace dkv
