// A primary cannot see that the client of a forwarded write has hung up. If that write waits while others
// pass, it could replace its own client's next write. So it is refused if its keys have changed meanwhile.
// The forwarding node then sends it again, unless its client has gone.
#pragma once

#include "actors/admission/admission_queue.hpp"
#include "actors/store/copy_records.hpp"

namespace dkv {

/// Call it whenever the request is about to wait so.
void note_versions(ShardCall& call, CopyRecords& records);

/// Whether a key that the request writes has changed since the first note_versions().
/// Requires that call.noted_versions is set.
bool is_overtaken(const ShardCall& call, CopyRecords& records);

}  // namespace dkv
