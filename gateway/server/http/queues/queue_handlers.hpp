// The routes that scan a queue: its counts, and the jobs that were set aside.
#pragma once

#include <string_view>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kDeadJobsPrefix = "/v1/dead/";

Answer handle_queue_counts(const Context& context, const Request& request, const Target& target);
Answer handle_list_dead_jobs(const Context& context, const Request& request, const Target& target);
/// POST revives them, and DELETE drops them.
Answer handle_change_dead_jobs(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
