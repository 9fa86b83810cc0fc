// GET /v1/jobs and GET /v1/dead: a page of a queue's jobs, which stay as they are.
#pragma once

#include <string_view>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kJobsPrefix = "/v1/jobs/";

Answer handle_list_jobs(const Context& context, const Request& request, const Target& target);
Answer handle_list_dead_jobs(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
