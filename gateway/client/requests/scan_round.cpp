#include "gateway/client/requests/scan_round.hpp"

#include <algorithm>
#include <set>

#include "gateway/client/connections/awaiting.hpp"
#include "topology/codec.hpp"
#include "topology/token_scope.hpp"

namespace dkv::client {

namespace {

/// Records that a shard is asked for beyond its share of a page.
constexpr std::size_t kScanSlack = 8;
constexpr std::chrono::milliseconds kScanTry{1'000};
/// TCP may stall for longer than a try while it repairs a loss.
constexpr std::chrono::milliseconds kScanStall{3'000};
constexpr std::chrono::milliseconds kScanPause{25};
/// A try that fails sooner, as at a closed port, has kept no other scan waiting.
constexpr std::chrono::milliseconds kCostlyScanTry{100};

bool is_worth_another_try(Errc code) {
  return code == Errc::unavailable || code == Errc::overloaded || code == Errc::unauthenticated;
}

bool has_same_slots(ShardId shard, const Topology& a, const Topology& b) {
  return &a == &b || std::equal(a.slots.begin(), a.slots.end(), b.slots.begin(),
                                [&](ShardId x, ShardId y) { return (x == shard) == (y == shard); });
}

}  // namespace

Result<std::vector<rpc::ScanReply>> ScanRound::run(Session& session) {
  std::vector<ShardId> missing = missing_shards();
  if (const auto usable = check_outages(missing); !usable) return usable.error();
  const Awaiting awaiting(
      [&] { return missing.empty() ? "" : dispatcher_.cluster().name_shard(missing.front()); });
  LoginGrace grace;
  for (std::size_t attempt = 0;; ++attempt) {
    const TopologyPtr before = dispatcher_.topology();
    const Time began = Clock::now();
    const auto asked = ask(missing, attempt);
    if (!asked && !is_worth_another_try(asked.error().code)) return asked.error();
    if (!asked && asked.error().code == Errc::unauthenticated && grace.is_over(Clock::now()))
      return asked.error();
    fetch_topologies();
    if (missing_shards().empty()) {
      if (!drop_deferring_page()) break;
      missing = missing_shards();
      continue;
    }
    if (dispatcher_.topology() == before) {
      dispatcher_.want_topology();
      const bool is_unavailable = !asked && asked.error().code == Errc::unavailable;
      if (is_unavailable && Clock::now() >= began + kCostlyScanTry) note_outages(asked.error());
      if (is_unavailable && fails_fast()) {
        dispatcher_.turn(Clock::now());  // asks for the topology, which the next scan finds
        return Error{Errc::repeat, asked.error().message};
      }
      const Time next_try = std::min(until_, began + kScanPause);
      while (Clock::now() < next_try) dispatcher_.turn(next_try);
    }
    if (Clock::now() >= until_)
      return asked ? Error{Errc::unavailable, "the shards disagree on who owns which slots; retry"}
                   : asked.error();
    missing = missing_shards();
  }
  covered_ = dispatcher_.topology();
  // In a shard that has slots, no replica would ever reach such a position.
  if (!slot_) add_unread_shards(session);
  std::vector<rpc::ScanReply> all;
  for (auto& [shard, page] : pages_) {
    session.take(*page.seen);
    all.push_back(std::move(page.reply));
  }
  return all;
}

/// A later round waits, because an error would cut the page short.
bool ScanRound::fails_fast() const { return options_.fails_fast && range_ == range_of(options_); }

Result<void> ScanRound::check_outages(const std::vector<ShardId>& shards) {
  LocalNode* const node = dispatcher_.cluster().local_node();
  if (node == nullptr || !fails_fast()) return {};
  for (const ShardId shard : shards) {
    if (auto usable = node->check_outage(shard, options_.read); !usable) return usable;
  }
  return {};
}

void ScanRound::note_outages(const Error& error) {
  LocalNode* const node = dispatcher_.cluster().local_node();
  if (node == nullptr) return;
  for (const ShardId shard : missing_shards()) node->note_outage(shard, options_.read, error.message);
}

ShardPositions ScanRound::place(Session session) const {
  add_unread_shards(session);
  if (slot_ && covered_->shards.size() > 1)
    session.take({0, {{kTokenScopeShard, token_scope({options_.prefix})}}});
  return std::move(session.seen);
}

/// Such a shard begins a later epoch when it gets slots of the range. A watch resumes there.
void ScanRound::add_unread_shards(Session& session) const {
  Session unread;
  for (const ShardInfo& shard : covered_->shards) {
    if (!pages_.contains(shard.id)) unread.seen.push_back({shard.id, {Epoch{covered_->version + 1}, Seq{0}}});
  }
  session.take(unread);
}

/// Drops the pages that do not fit the client's topology, and returns the shards whose slots are not covered.
std::vector<ShardId> ScanRound::missing_shards() {
  const TopologyPtr known = dispatcher_.topology();
  topologies_[known->version] = known;
  std::erase_if(pages_, [&](const auto& page) {
    const auto read_under = topologies_.find(page.second.seen->topology_version);
    if (read_under == topologies_.end()) return true;
    const Topology& then = *read_under->second;
    if (!slot_) return !has_same_slots(page.first, then, *known);
    return then.slots[slot_->value] != page.first || known->slots[slot_->value] != page.first;
  });
  if (slot_) return pages_.empty() ? std::vector{known->slots[slot_->value]} : std::vector<ShardId>{};
  std::vector<ShardId> missing;
  for (const ShardInfo& shard : known->shards) {
    if (pages_.contains(shard.id)) continue;
    if (std::find(known->slots.begin(), known->slots.end(), shard.id) != known->slots.end())
      missing.push_back(shard.id);
  }
  return missing;
}

/// The first page of a session is a single round, and should not be empty. So if the first record of all was
/// deferred, its shard is asked again, from the same start. Returns whether there is such a shard.
bool ScanRound::drop_deferring_page() {
  const bool defers = !options_.keys_only && !options_.count_only;
  if (!defers || !options_.session || !options_.cursor.empty() || undeferred_) return false;
  const std::string* first = nullptr;
  for (const auto& [shard, page] : pages_) {
    const rpc::ScanReply& reply = page.reply;
    if (reply.items.empty() && reply.ended) continue;
    const std::string& key = reply.items.empty() ? reply.next : reply.items.front().key;
    if (first != nullptr && (options_.reverse ? key <= *first : key >= *first)) continue;
    first = &key;
    undeferred_ = reply.items.empty() ? std::optional(shard) : std::nullopt;
  }
  if (undeferred_) pages_.erase(*undeferred_);
  return undeferred_.has_value();
}

/// Asks all at once. Keeps the pages despite an error.
Result<void> ScanRound::ask(const std::vector<ShardId>& shards, std::size_t attempt) {
  const TopologyPtr known = dispatcher_.topology();
  std::vector<Question> questions;
  questions.reserve(shards.size());
  for (const ShardId shard : shards) {
    questions.push_back(
        {reader_of(*known, shard, attempt), request_for(shard), std::exchange(unanswered_[shard], {})});
  }
  const Patience patience = attempt_patience();
  auto answers = dispatcher_.ask_each(questions, patience);
  // The time that a page took to arrive is not held against the other shards.
  if (patience.limit > until_ &&
      std::ranges::any_of(answers, [](const auto& one) { return one.has_value(); }))
    until_ += std::max(Clock::now() - patience.deadline - kScanTry, Clock::duration{});
  Result<void> outcome;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const std::string& endpoint = questions[i].endpoint;
    const rpc::Scan& scan = *questions[i].request.scan;
    Result<rpc::Reply>& answer = answers[i];
    auto* page = answer ? std::get_if<rpc::ScanReply>(&answer->body) : nullptr;
    if (!answer) {
      unanswered_[scan.shard] = std::move(questions[i].unanswered);
      outcome = answer.error();
      if (!is_worth_another_try(answer.error().code)) return outcome;
    } else if (page != nullptr && page->moved) {
      outcome = Error{Errc::unavailable, "too many redirects for the shard; retry later"};
    } else if (page != nullptr && answer->session) {
      pages_.emplace(scan.shard, Page{std::move(*page), answer->session, endpoint});
    } else {
      return Error{Errc::internal, endpoint + " did not answer with a page and its topology version"};
    }
  }
  return outcome;
}

rpc::Request ScanRound::request_for(ShardId shard) const {
  auto scan = std::make_shared<rpc::Scan>();
  scan->shard = shard;
  scan->from = options_.reverse ? range_.high : range_.low;
  scan->to = options_.reverse ? range_.low : range_.high;
  scan->down = options_.reverse;
  scan->keys_only = options_.keys_only || options_.count_only;
  // Keys are spread evenly, so a little more than an equal share is usually enough.
  const std::size_t share = wanted_ / dispatcher_.topology()->shards.size();
  scan->limit = std::min(kMaxScanItems, slot_ ? wanted_ : share + share / 4 + kScanSlack);
  if (!options_.delimiter.empty()) scan->grouping = grouping_of(options_);
  scan->checks_coverage = true;
  scan->with_types = !scan->keys_only;
  scan->with_sizes = options_.with_sizes && options_.keys_only;
  scan->packs_keys = options_.count_only && options_.delimiter.empty() && !scan->with_sizes;
  // Otherwise each shard would send a large value in every round, and all but the first would be dropped.
  scan->defers_large = !scan->keys_only && shard != undeferred_;
  rpc::Request request;
  request.type = rpc::Type::scan;
  request.read = options_.read;
  request.scan = std::move(scan);
  // Only the reply to a session has the topology version.
  request.session = std::make_shared<const Session>(options_.session ? *options_.session : Session{});
  return request;
}

/// Fetches each unknown topology version from a node that has used it.
void ScanRound::fetch_topologies() {
  std::set<std::uint64_t> versions{dispatcher_.topology()->version};
  std::vector<Question> questions;
  const rpc::Request request = rpc::topology_request();
  for (const auto& [shard, page] : pages_) {
    const std::uint64_t version = page.seen->topology_version;
    if (!topologies_.contains(version) && versions.insert(version).second)
      questions.push_back({page.endpoint, request});
  }
  for (const auto& answer : dispatcher_.ask_each(questions, attempt_patience())) {
    const auto* reply = answer ? std::get_if<rpc::TopologyReply>(&answer->body) : nullptr;
    if (reply == nullptr || dispatcher_.on_topology(*reply) != Membership::confirmed) continue;
    if (auto topology = decode_topology(reply->encoded))
      topologies_.emplace(topology->version, std::make_shared<const Topology>(*topology));
  }
}

/// The endpoint of the primary, or of each member in turn if replicas may answer.
const std::string& ScanRound::reader_of(const Topology& topology, ShardId shard, std::size_t attempt) {
  const ShardInfo& info = *topology.find_shard(shard);
  Cluster& cluster = dispatcher_.cluster();
  const std::size_t members = options_.read == ReadMode::replica ? info.replicas.size() + 1 : 0;
  for (std::size_t i = 0; i < members; ++i) {
    const std::size_t index = (attempt + i + 1) % members;
    const std::string& endpoint =
        topology.find_node(index == 0 ? info.primary : info.replicas[index - 1])->rpc;
    if (const auto peer = cluster.transport().peer(endpoint); peer && !cluster.avoids(*peer)) return endpoint;
  }
  return topology.find_node(info.primary)->rpc;
}

Patience ScanRound::attempt_patience() const {
  const bool is_fixed = dispatcher_.cluster().silence_limit() == Clock::duration{};
  return {std::min(until_, Clock::now() + kScanTry), kScanStall, is_fixed ? until_ : Time::max()};
}

}  // namespace dkv::client
