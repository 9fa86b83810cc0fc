// What an event loop does with its connections when requests wait for a budget and the queue stands still.
#pragma once

#include "gateway/server/http/server/connection_table.hpp"

namespace dkv::http {

/// - Slow transfers become due, and move to spools.
/// - Requests that have awaited their reply since `long_ago` release what they do not use.
/// - At a contested gate, the largest holder's newest body that cannot leave memory is revoked, and becomes
///   due. A sender's only body never is.
void relieve_pressure(ConnectionTable& connections, Shared& shared, Clock::time_point long_ago);

}  // namespace dkv::http
