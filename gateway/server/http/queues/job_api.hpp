// The requests for one job: add, take, finish, extend and give back. Like requests for a key, they hold no
// thread.
#pragma once

#include <string_view>

#include "gateway/common/queue/job_names.hpp"
#include "gateway/server/http/kv/key_api.hpp"

namespace dkv::http {

inline constexpr std::string_view kQueuePrefix = "/v1/queues/";
inline constexpr std::string_view kTakePrefix = "/v1/take/";
inline constexpr std::string_view kReceiptPrefix = "/v1/receipts/";

/// One grant must cover all of the queue's keys. `code`: get or put. Errors: those of
/// AuthorizedBackend::admit().
Result<void> admit_to_queue(const AuthorizedBackend& backend, const jobs::Queue& queue, OnceId& once,
                            OpCode code = OpCode::put);

/// Parses and authorizes.
/// Errors: bad_request, too_large; those of AuthorizedBackend.
Result<std::unique_ptr<KeyRequest>> read_job_request(const AuthorizedBackend& backend, const Request& request,
                                                     const Target& target);

}  // namespace dkv::http
