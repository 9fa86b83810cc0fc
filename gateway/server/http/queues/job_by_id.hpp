// /v1/jobs with the parameter 'id': GET shows the job, DELETE cancels it, and POST starts it now. The server
// repeats the request for each part of a long search, so that it holds no thread and no turn among the scans
// for long.
#pragma once

#include "gateway/server/http/context.hpp"

namespace dkv::http {

Answer handle_job_by_id(const Context& context, const Request& request, const Target& target);

}  // namespace dkv::http
