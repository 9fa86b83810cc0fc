// A restored record as the value of a scratch map. The format is private to one process.
//
//     epoch:8 seq:8 ttl_ms:8 is_leased:1 type_size:4 content_type value    little-endian
#pragma once

#include <string>
#include <string_view>

#include "gateway/recovery/backup/record_map.hpp"

namespace dkv {

/// Leaves out the key.
void append_scratch_record(std::string& out, const backup::RestoredRecord& record);

/// Requires bytes from append_scratch_record(). The result points into both arguments.
backup::RestoredRecord read_scratch_record(std::string_view key, std::string_view bytes);

}  // namespace dkv
