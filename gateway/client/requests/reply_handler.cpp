#include "gateway/client/requests/reply_handler.hpp"

#include <algorithm>
#include <map>
#include <vector>

#include "messages/retry.hpp"

namespace dkv::client {

namespace {

using When = RetryQueue::When;

// A key that moves more often than this in one batch is going round in circles: pauses begin.
constexpr std::uint32_t kMovesAtOnce = 3;

Repeatable repeatable(const Batch& batch, std::uint32_t place, bool as_one) {
  if (batch.once) return batch.unanswered[place] ? Repeatable::and_pending : Repeatable::yes;
  return as_one || is_unsafe_to_repeat(batch.operations[place]) ? Repeatable::no : Repeatable::yes;
}

/// Whether an atomic batch has no final result. It is retried only as a whole, so all results then become the
/// one that is not `aborted`.
bool is_refused(std::span<OperationResult> results, Repeatable repeatable) {
  const OperationResult* reason = nullptr;
  for (const OperationResult& result : results) {
    if (result.code == Errc::aborted) continue;
    if (judge(result.code, repeatable) == Verdict::is_result) return false;
    if (reason == nullptr) reason = &result;
  }
  if (reason == nullptr) return false;
  std::fill(results.begin(), results.end(), OperationResult(*reason));
  return true;
}

}  // namespace

void ReplyHandler::on_reply(const Flight& flight, rpc::Reply& reply) {
  if (flight.type == rpc::Type::release) return;
  const auto* error = std::get_if<Error>(&reply.body);
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  for (const Share& share : flight.shares) {
    Batch* const batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    if (flight.once) ++batch->replies;
    if (results != nullptr && batch->session && reply.session) batch->session->take(*reply.session);
  }
  if (error != nullptr) return on_error(flight, *error);
  if (results == nullptr || !flight.has_operations())
    return on_error(
        flight, {Errc::internal, cluster_.transport().endpoint(flight.peer) + " sent an unexpected reply"});
  join_types(*results, flight.typed);
  on_results(flight, *results);
}

void ReplyHandler::on_late_reply(const Flight& flight, rpc::Reply& reply) {
  const auto is_outcome = [](const OperationResult& result) {
    return is_answer(result.code) || result.code == Errc::condition_failed || result.code == Errc::aborted;
  };
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results != nullptr && std::ranges::all_of(*results, is_outcome)) on_reply(flight, reply);
}

void ReplyHandler::on_error(const Flight& flight, const Error& error) {
  cluster_.on_error(flight.peer, error);
  if (error.code == Errc::unauthenticated) return on_refused_login(flight);
  if (error.code == Errc::unknown_outcome) {  // the node has discarded the reply
    for (const Share& share : flight.shares) {
      if (Batch* batch = batches_.find(share.ticket)) batch->is_paced = true;
    }
  }
  std::vector<OperationResult> results(flight.codes.size() - flight.typed.size(),
                                       OperationResult::failed(error.code, cluster_.problem()));
  on_results(flight, results);
}

void ReplyHandler::on_refused_login(const Flight& flight) {
  const Error error = cluster_.obstacle(flight.peer);
  cluster_.set_problem(error.message);
  if (flight.has_operations()) cluster_.topology().want();
  for (const Share& share : flight.shares) {
    Batch* const batch = batches_.find(share.ticket);
    if (batch == nullptr) continue;
    if (error.code == Errc::unauthenticated && batch->login_grace.is_over(Clock::now())) {
      batches_.fail(share, error, true);
      continue;
    }
    for (const std::uint32_t place : batch->places_of(share)) {
      if (!batch->finished[place]) batch->results[place] = OperationResult::failed(error.code, error.message);
    }
    retries_.add(*batch, {share.ticket, share.first, share.count, {}}, When::after_pause);
  }
}

void ReplyHandler::on_results(const Flight& flight, std::span<OperationResult> results) {
  // A request's values may be too many for one reply: then some gets are answered and the others refused,
  // though each alone would be answered.
  const bool overflow = std::any_of(results.begin(), results.end(),
                                    [](const OperationResult& result) { return !result.value.empty(); });
  for (const Share& share : flight.shares) {
    on_share(flight.peer, share, results.first(share.count), overflow);
    results = results.subspan(share.count);
  }
}

/// The wait has had no effect so far. This forgets its past, so that it takes no more memory as it goes on.
void ReplyHandler::on_repeat(Batch& batch, const Share& share) {
  BatchWait& wait = *batch.wait;
  if (wait.withdraws) {
    if (batch.flights.size() == wait.settling_flight) batch.unanswered.front() = false;
    return batches_.fail(share, {Errc::unavailable, "the wait was cancelled"}, true);
  }
  wait.pending_at = Clock::now();
  wait.admit_by = Time::max();
  batch.setbacks = batch.moves = 0;
  batch.login_grace = {};
  batch.flights.pop_back();
  if (batch.once) --batch.replies;
  batch.results.front() = OperationResult::failed(Errc::unavailable, "timed out behind an older waiter");
  retries_.add(batch, {share.ticket, share.first, share.count, {}}, When::at_once);
}

void ReplyHandler::on_share(Peer sender, const Share& share, std::span<OperationResult> results,
                            bool overflow) {
  Batch* const found = batches_.find(share.ticket);
  if (found == nullptr) return;
  Batch& batch = *found;
  if (batch.wait && results.front().code == Errc::repeat) return on_repeat(batch, share);
  if (batch.wait && results.front().code == Errc::overloaded && Clock::now() >= batch.wait->admit_by)
    return batches_.fail(share, {Errc::overloaded, results.front().message}, true);
  std::vector<std::uint32_t> later;
  std::map<Target, std::vector<std::uint32_t>> elsewhere;
  std::vector<std::uint32_t> crowded_out;
  bool refused = false;
  const bool as_one = batch.writes_as_one();
  if (batch.atomic && !is_refused(results, repeatable(batch, batch.order[share.first], as_one))) {
    for (std::uint32_t i = 0; i < share.count; ++i)
      batch.finish(batch.order[share.first + i], std::move(results[i]));
    return batches_.complete_if_done(batch);
  }
  for (std::uint32_t i = 0; i < share.count; ++i) {
    const std::uint32_t place = batch.order[share.first + i];
    if (batch.finished[place]) continue;  // by the late reply to an earlier attempt
    OperationResult& result = results[i];
    const bool is_crowded_out =
        overflow && result.code == Errc::too_large && !writes(batch.operations[place]);
    if (is_crowded_out && batch.value_room > 0) {
      batch.results[place] = std::move(result);
      crowded_out.push_back(place);
      batch.is_paced = true;
      continue;
    }
    const Verdict verdict = judge(result.code, repeatable(batch, place, as_one));
    if (verdict != Verdict::send_again) {
      verdict == Verdict::is_result ? batch.finish(place, std::move(result))
                                    : batch.finish_unknown(place, result.code, result.message);
      continue;
    }
    const bool is_open = result.code == Errc::unknown_outcome;
    if (is_open) batch.mark_unanswered(place);
    std::optional<Target> target;
    if (result.code == Errc::moved) target = cluster_.follow(*result.moved, sender);
    if (result.code == Errc::unavailable || is_open) refused = true;
    batch.results[place] = std::move(result);
    (target ? elsewhere[*target] : later).push_back(place);
  }
  if (refused) cluster_.topology().want();
  if (refused && batch.atomic && Clock::now() > batch.last_retry) {
    batch.finish_expired({});
    return batches_.complete_if_done(batch);
  }
  for (const auto& [target, places] : elsewhere) {
    Share moved = batch.share_of(places);
    moved.target = target;
    retries_.add(batch, moved, ++batch.moves <= kMovesAtOnce ? When::at_once : When::after_pause);
  }
  const bool has_refused_write = std::ranges::any_of(later, [&](std::uint32_t place) {
    return is_unsafe_to_repeat(batch.operations[place]) && !(batch.once && batch.unanswered[place]);
  });
  if (!later.empty())
    retries_.add(batch, batch.share_of(later), has_refused_write ? When::after_refusal : When::after_pause);
  // Each round answers at least one.
  if (!crowded_out.empty()) retries_.add(batch, batch.share_of(crowded_out), When::at_once);
  batches_.complete_if_done(batch);
}

}  // namespace dkv::client
