// POST /v1/dead revives the jobs that were set aside, and DELETE drops them.
#pragma once

#include <string_view>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kDeadJobsPrefix = "/v1/dead/";

Answer handle_change_dead_jobs(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
