// The routes for whole queues: their counts, and the pause.
#pragma once

#include <string_view>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

inline constexpr std::string_view kPausedPrefix = "/v1/paused/";

/// Of one queue, or of all below a folder.
Answer handle_queue_counts(const Context& context, const Request& request, const Target& target);
/// PUT pauses the queue, and DELETE resumes it.
Answer handle_pause_queue(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
