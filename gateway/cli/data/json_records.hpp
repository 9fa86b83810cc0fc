// Import of JSON: our own records, and the exports of Consul and etcd. Holds one record in memory at a time.
#pragma once

#include "gateway/cli/data/record_sink.hpp"

namespace dkv::cli {

/// Reads any sequence of records, arrays of records, and objects with such an array in "kvs". `format` is
/// detect, json, consul or etcd. Errors: bad_request; those of the sink.
Result<void> read_json_records(TextInput& text, Format format, RecordSink& sink);

}  // namespace dkv::cli
