// Import of what `export --format msgpack` writes. Holds one record in memory at a time.
#pragma once

#include "gateway/cli/data/record_sink.hpp"

namespace dkv::cli {

/// `input` must not be decoded. Errors: bad_request; those of the sink.
Result<void> read_packed_records(TextInput& input, RecordSink& sink);

}  // namespace dkv::cli
