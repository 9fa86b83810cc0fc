#include "gateway/common/json/batch_jobs.hpp"

#include <algorithm>

namespace dkv::http {

std::string_view BatchJobs::note_add(std::size_t index, jobs::Queue queue, jobs::JobPath job) {
  given_.resize(index);
  given_.push_back({Given::Kind::add, 0, adds_.size()});
  const Add& add = adds_.emplace_back(Add{index, std::move(queue), std::move(job)});
  return finishes_.keep(add.queue.key(add.job));
}

void BatchJobs::note_finish(std::size_t index, const jobs::Receipt& receipt) {
  given_.resize(index);
  given_.push_back({Given::Kind::finish, finishes_.request.operations.size()});
  jobs::add_finish(finishes_, receipt);
}

Result<void> BatchJobs::expand(rpc::Request& request) {
  const std::vector<Operation>& deletes = finishes_.request.operations;
  if (!deletes.empty() && !request.atomic)
    return Error{Errc::bad_request, "finish_job needs an atomic batch; set 'atomic' to true"};
  given_.resize(request.operations.size());
  std::vector<Operation> expanded;
  std::optional<std::size_t> first_write;
  for (std::size_t i = 0; i < given_.size(); ++i) {
    const bool is_finish = given_[i].kind == Given::Kind::finish;
    if (!first_write && (is_finish || writes(request.operations[i]))) {
      first_write = expanded.size();
      expanded.insert(expanded.end(), deletes.begin(), deletes.end());
    }
    given_[i].place += is_finish ? first_write.value_or(0) : expanded.size();
    if (!is_finish) expanded.push_back(request.operations[i]);
  }
  if (expanded.size() > kMaxOperations)
    return Error{Errc::bad_request, "a batch has at most 4096 operations, and finish_job counts as three"};
  request.operations = std::move(expanded);
  using Owners = std::pair<std::shared_ptr<const void>, std::shared_ptr<const void>>;
  request.owner = std::make_shared<const Owners>(request.owner, finishes_.request.owner);
  return {};
}

std::optional<rpc::Request> BatchJobs::naming_request(std::string_view idempotency_key,
                                                      const rpc::Request& batch) const {
  if (adds_.empty()) return std::nullopt;
  jobs::RequestBuilder naming(false);
  for (std::size_t ordinal = 0; ordinal < adds_.size(); ++ordinal) {
    const Add& add = adds_[ordinal];
    const std::string_view job = batch.operations[given_[add.index].place].value;
    jobs::add_naming(naming, add.queue.id_key(idempotency_key, ordinal, job), add.job);
  }
  return std::move(naming.request);
}

std::optional<std::vector<OperationResult>> BatchJobs::take_names(std::span<const OperationResult> results,
                                                                  rpc::Request& batch) {
  for (Add& add : adds_) {
    const std::size_t place = given_[add.index].place;
    const auto stored = jobs::stored_name(results, add.job);
    if (!stored) {
      std::vector<OperationResult> refusal(batch.operations.size(), aborted());
      refusal[place] = OperationResult::failed(stored.error().code, stored.error().message);
      return refusal;
    }
    add.job = *stored;
    batch.operations[place].key = finishes_.keep(add.queue.key(add.job));
    results = results.subspan(jobs::kNamingOperations);
  }
  return std::nullopt;
}

std::size_t BatchJobs::index_of(std::size_t place) const {
  const auto found = std::ranges::find_if(given_, [place](const Given& given) {
    const std::size_t count = given.kind == Given::Kind::finish ? jobs::kFinishOperations : 1;
    return place >= given.place && place < given.place + count;
  });
  return static_cast<std::size_t>(found - given_.begin());
}

OperationResult BatchJobs::result_of_finish(const Given& finish, std::span<const OperationResult> results) {
  const auto own = results.subspan(finish.place, jobs::kFinishOperations);
  const OperationResult* failure = jobs::failure_in(own);
  if (failure == nullptr) return own.front().code == Errc::aborted ? aborted() : OperationResult{};
  if (failure->code != Errc::condition_failed)
    return OperationResult::failed(failure->code, failure->message);
  return OperationResult::failed(Errc::condition_failed, jobs::receipt_has_ended().message);
}

}  // namespace dkv::http
