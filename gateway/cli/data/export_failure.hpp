// Ends the output of a failed export with a record that `import` refuses, because neither a pipe nor a file
// carries the exit code. A terminal gets no such record.
//
//     json    = {"error":{"code":CODE,"message":MESSAGE}}
//     msgpack = {"error": MESSAGE}
#pragma once

#include "gateway/cli/data/record_reader.hpp"
#include "messages/result.hpp"

namespace dkv::cli {

/// `format` is json or msgpack.
void write_failure_record(const Error& error, Format format);

/// Like report(), but stdout gets the record, with or without `json`.
int report_failed_export(const Error& error, Format format, bool json);

/// From now on, SIGHUP, SIGINT and SIGTERM write the record before they end the process. Call it once.
void write_failure_record_on_signals(Format format);

}  // namespace dkv::cli
