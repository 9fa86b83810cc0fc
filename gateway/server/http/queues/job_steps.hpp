// The calls that a request for one job makes, and its answer. The caller has authorized the request.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>

#include "gateway/common/queue/job_requests.hpp"
#include "gateway/server/http/kv/key_request.hpp"

namespace dkv::http {

/// `put` has the job's value and type. If it is idempotent, the job's name is stored first.
std::unique_ptr<KeyRequest> add_job(KeyRequest put, jobs::Queue queue, jobs::JobPath job,
                                    std::string_view idempotency_key);
/// It makes no call itself: see Waiting::take.
std::unique_ptr<KeyRequest> take_job(std::shared_ptr<Waiting> waiting);
std::unique_ptr<KeyRequest> finish_job(const jobs::Receipt& receipt, OnceId once);
std::unique_ptr<KeyRequest> extend_hold(const jobs::Receipt& receipt, std::chrono::milliseconds hold,
                                        std::string_view worker);
/// Reads the job, and then moves it.
std::unique_ptr<KeyRequest> give_job_back(jobs::Receipt receipt, jobs::GivingBack how);

}  // namespace dkv::http
