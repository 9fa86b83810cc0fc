#include "gateway/common/queue/take_batch.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace dkv::jobs {

namespace {

/// The jobs of a worker that has crashed would return together, and meet the job that crashed it again.
std::chrono::milliseconds staggered(std::chrono::milliseconds hold, std::minstd_rand& random) {
  return hold + std::chrono::milliseconds(static_cast<std::int64_t>(random()) % (hold.count() / 4 + 1));
}

}  // namespace

TakeBatch::TakeBatch(const Queue& queue, Taker taker)
    : queue_(queue),
      taker_(std::move(taker)),
      open_finishes_(taker_.receipts.size()),
      finished_(taker_.receipts.size()) {
  std::iota(open_finishes_.begin(), open_finishes_.end(), 0);
}

TakeBatch::Candidates TakeBatch::drop_claims() {
  Candidates dropped;
  for (Claim& claim : std::exchange(claims_, {})) dropped.push_back(std::move(claim.candidate));
  return dropped;
}

rpc::Request TakeBatch::commit_request(std::minstd_rand& random) {
  RequestBuilder batch;
  std::vector<Operation>& operations = batch.request.operations;
  operations.reserve(kFinishOperations * open_finishes_.size() + 1 + kClaimOperations * claims_.size());
  for (const std::size_t index : open_finishes_) add_finish(batch, taker_.receipts[index]);
  if (has_claims()) batch.add(OpCode::check, queue_.pause_key(), {Condition::Kind::missing});
  for (Claim& claim : claims_) {
    claim.place = operations.size();
    const JobPath& job = claim.candidate.job;
    if (claim.spent) {
      add_set_aside(batch, queue_, job, *claim.spent, claim.tries);
    } else {
      const auto hold = claim.tries.count == 0 ? taker_.hold : staggered(taker_.hold, random);
      add_claim_of(batch, queue_, job, claim.tries, hold, taker_.worker);
    }
  }
  return std::move(batch.request);
}

TakeBatch::Committed TakeBatch::on_committed(std::span<OperationResult> results) {
  for (const std::size_t index : std::exchange(open_finishes_, {})) finished_[index] = true;
  Committed committed;
  committed.jobs.reserve(claims_.size());
  for (Claim& claim : std::exchange(claims_, {})) {
    if (claim.spent) {
      committed.set_aside.push_back(std::move(claim.candidate));
      continue;
    }
    committed.jobs.push_back(
        {{queue_, std::move(claim.candidate.job), results[claim.place + kClaimedTriesResult].version},
         std::move(claim.tries),
         std::move(results[claim.place + kJobResult])});
  }
  return committed;
}

TakeBatch::Conflict TakeBatch::on_conflict(std::size_t place) {
  const std::size_t pause_place = kFinishOperations * open_finishes_.size();
  if (place == pause_place) return {.is_paused = true};
  if (place < pause_place) {
    open_finishes_.erase(open_finishes_.begin() + static_cast<std::ptrdiff_t>(place / kFinishOperations));
    return {};
  }
  const auto claim = std::prev(std::ranges::upper_bound(claims_, place, {}, &Claim::place));
  if (claim->spent || place == claim->place + kClaimedTriesResult) return {};
  Conflict conflict{.lost = {std::move(claim->candidate)}};
  claims_.erase(claim);
  return conflict;
}

rpc::Request TakeBatch::read_request() const {
  RequestBuilder batch;
  for (const std::size_t index : open_finishes_)
    batch.add(OpCode::get, queue_.key(Folder::tries, taker_.receipts[index].job.name));
  for (const Claim& claim : claims_) {
    add_read(batch, queue_, claim.candidate.job);
    batch.add(OpCode::get, queue_.key(Folder::holds, claim.candidate.job.name));
  }
  return std::move(batch.request);
}

TakeBatch::Candidates TakeBatch::on_read(std::span<OperationResult> results) {
  for (const std::size_t index : std::exchange(open_finishes_, {})) {
    if (Tries::of(results.front()).version == taker_.receipts[index].tries_version)
      open_finishes_.push_back(index);
    results = results.subspan(1);
  }
  Candidates lost;
  for (Claim& claim : std::exchange(claims_, {})) {
    const std::span<OperationResult> own = results.first(kReadOperations + 1);
    results = results.subspan(own.size());
    if (own[kJobResult].code != Errc::ok || own.back().code == Errc::ok ||
        is_being_finished(claim.candidate.job)) {
      lost.push_back(std::move(claim.candidate));
      continue;
    }
    claim.tries = Tries::of(own[kTriesResult]);
    claim.spent.reset();
    if (claim.tries.count >= taker_.max_tries) claim.spent = std::move(own[kJobResult]);
    claims_.push_back(std::move(claim));
  }
  return lost;
}

/// Its hold has ended, so it looks free.
bool TakeBatch::is_being_finished(const JobPath& job) const {
  return std::ranges::any_of(open_finishes_,
                             [&](std::size_t index) { return taker_.receipts[index].job == job; });
}

}  // namespace dkv::jobs
