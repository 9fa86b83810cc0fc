// The operations add_job and finish_job of one batch. The shards know neither: an add becomes a put, and a
// finish three deletes. This translates them, and finds the result of each operation that the client has
// given.
#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "gateway/common/queue/job_requests.hpp"

namespace dkv::http {

class BatchJobs {
 public:
  /// An operation as the client has given it.
  struct Given {
    enum class Kind : std::uint8_t { plain, add, finish };
    Kind kind = Kind::plain;
    std::size_t place = 0;  // of its first operation in the request
    std::size_t add = 0;    // its ordinal among the adds
  };

  /// These two take the batch's operation with this index. The first returns the key of its put.
  std::string_view note_add(std::size_t index, jobs::Queue queue, jobs::JobPath job);
  void note_finish(std::size_t index, const jobs::Receipt& receipt);
  /// Replaces the finishes by their deletes, before the other writes, so that those can use the quota that
  /// they free. Call it once, after all notes. Errors: bad_request.
  Result<void> expand(rpc::Request& request);

  /// What must run before a batch with this idempotency key, if it has adds.
  std::optional<rpc::Request> naming_request(std::string_view idempotency_key,
                                             const rpc::Request& batch) const;
  /// Gives the adds their stored names. If one has none, the batch must not run, and this returns its
  /// results.
  std::optional<std::vector<OperationResult>> take_names(std::span<const OperationResult> results,
                                                         rpc::Request& batch);

  const std::vector<Given>& given() const { return given_; }
  /// The index of the given operation that has become the request's operation at `place`.
  std::size_t index_of(std::size_t place) const;
  std::string_view id_of(const Given& add) const { return jobs::id_of(adds_[add.add].job.name); }
  static OperationResult result_of_finish(const Given& finish, std::span<const OperationResult> results);

 private:
  struct Add {
    std::size_t index;
    jobs::Queue queue;
    jobs::JobPath job;
  };

  std::vector<Given> given_;
  std::vector<Add> adds_;
  jobs::RequestBuilder finishes_;  // it also owns the keys of the adds
};

}  // namespace dkv::http
