// The steps in a job's life, each as one request. README.md lists what they require and do.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "gateway/common/queue/job_names.hpp"
#include "gateway/common/queue/last_error.hpp"
#include "messages/rpc.hpp"

namespace dkv::jobs {

/// A request that owns the bytes of its operations. Its copies share them.
class RequestBuilder {
 public:
  explicit RequestBuilder(bool is_atomic = true);

  /// The result is valid until the next call.
  Operation& add(OpCode code, std::string key, Condition condition = {});
  /// A put that may exceed a full quota, because it belongs to a job that the quota has admitted.
  Operation& put(std::string key, std::string value, Condition condition = {});
  /// The view lives as long as the request.
  std::string_view keep(std::string bytes) { return bytes_->emplace_back(std::move(bytes)); }

  rpc::Request request;

 private:
  std::shared_ptr<std::deque<std::string>> bytes_ = std::make_shared<std::deque<std::string>>();
};

/// The record tries/NAME.
struct Tries {
  /// From the result of its get.
  static Tries of(const OperationResult& read);
  /// Of the last try that has failed with one, or empty.
  std::string error() const { return error_in_type(error_type); }

  std::uint64_t count = 0;
  Position version{};  // zero: it is missing
  std::string error_type{};
};

/// The places of results, among those of add_claim_of() and add_read().
inline constexpr std::size_t kJobResult = 0;
inline constexpr std::size_t kTriesResult = 1;
inline constexpr std::size_t kClaimedTriesResult = 3;

/// Holds the job, counts a try and reads the job.
inline constexpr std::size_t kClaimOperations = 4;
void add_claim_of(RequestBuilder& batch, const Queue& queue, const JobPath& job, const Tries& tries,
                  std::chrono::milliseconds hold, std::string_view worker);
/// Undoes a claim whose taker has gone. `earlier`: the tries before it.
void add_release(RequestBuilder& batch, const Receipt& receipt, const Tries& earlier);
/// Reads the job and its tries.
inline constexpr std::size_t kReadOperations = 2;
void add_read(RequestBuilder& batch, const Queue& queue, const JobPath& job);
/// For a job that nobody holds, and whose tries are used. `read`: the job, as add_read() has found it.
void add_set_aside(RequestBuilder& batch, const Queue& queue, const JobPath& job, OperationResult read,
                   const Tries& tries);
/// Deletes a job that nobody holds, or a dead one, and ends its receipt.
void add_cancel(RequestBuilder& batch, const Queue& queue, const JobPath& job, Position version);
/// Moves a job that nobody holds to the end of the ready ones.
void add_start(RequestBuilder& batch, const Queue& queue, const JobPath& job, OperationResult read,
               const Tries& tries);

/// Only a worker's error of up to this size may exceed a full quota. Its reserve for jobs is limited: see
/// actors/quota/README.md.
inline constexpr std::size_t kShortJobErrorBytes = 100;

/// How a worker ends a try without finishing the job.
struct GivingBack {
  enum class Kind : std::uint8_t { retry, snooze, set_aside };
  Kind kind = Kind::retry;
  std::chrono::milliseconds delay{};  // unless it sets the job aside
  std::string error{};                // if it does; optional for a retry
};
void add_give_back(RequestBuilder& batch, const Receipt& receipt, OperationResult read, Tries tries,
                   const GivingBack& how);
void add_extension(RequestBuilder& batch, const Receipt& receipt, std::chrono::milliseconds hold,
                   std::string_view worker);

/// The first of them fails if the receipt has ended.
inline constexpr std::size_t kFinishOperations = 3;
void add_finish(RequestBuilder& batch, const Receipt& receipt);
/// `dead`: a record in the queue's folder of dead jobs.
void add_drop(RequestBuilder& batch, const Queue& queue, const rpc::ScanItem& dead);
void add_revival(RequestBuilder& batch, const Queue& queue, rpc::ScanItem dead);

/// Stores `job` at Queue::id_key() unless a name is there, and reads it. The request must not be atomic,
/// and has nothing else. It is idempotent, so that the node repeats it after a failover.
inline constexpr std::size_t kNamingOperations = 2;
void add_naming(RequestBuilder& batch, std::string id_key, const JobPath& job);
/// The name that the idempotent add must use. After an error, the add has had no effect.
Result<JobPath> stored_name(std::span<const OperationResult> results, const JobPath& proposed);

/// The result that has aborted an atomic batch, or null.
const OperationResult* failure_in(std::span<const OperationResult> results);
Error receipt_has_ended();
Error queue_error(const OperationResult& failure);

}  // namespace dkv::jobs
