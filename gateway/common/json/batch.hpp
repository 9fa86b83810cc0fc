// The JSON of POST /v1/batch: operations in, results out. gateway/docs/http.md has the format.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "messages/once.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

class BatchJobs;

inline constexpr std::string_view kCheckNeedsAtomic =
    "a check stops the writes beside it only in an atomic batch; set 'atomic' to true, or send the check "
    "separately";

/// The request that a body asks for, owner included. Errors: bad_request, with the operation that is wrong;
/// too_large for a job. It sets `*jobs` if the batch adds or finishes jobs, and refuses that if `jobs` is null.
Result<rpc::Request> read_batch(std::string_view body, std::shared_ptr<BatchJobs>* jobs = nullptr);

/// Gives its writes a name, if there is one: to each by its place, or one to an atomic batch.
void set_once(rpc::Request& request, OnceId id);

/// What batch_json() may make of its results, whose values take `most_value_bytes` together.
std::size_t most_result_bytes(const std::vector<Operation>& operations, std::size_t most_value_bytes);

/// {"done":…,"results":[…]}: one result per operation.
std::string batch_json(const std::vector<Operation>& operations, std::span<const OperationResult> results);
/// The same for a batch with jobs: one result per operation that the client has given.
std::string batch_json(const std::vector<Operation>& operations, std::span<const OperationResult> results,
                       const BatchJobs& jobs);

}  // namespace dkv::http
