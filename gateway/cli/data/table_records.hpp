// Import of tables: CSV as in RFC 4180 with a comma, semicolon or tab, and TSV, which has no quoting
// but may have backslash escapes.
#pragma once

#include "gateway/cli/data/record_sink.hpp"

namespace dkv::cli {

/// The first line names the columns. `format` is detect, csv, tsv or escaped_tsv. Errors: bad_request;
/// those of the sink.
Result<void> read_table_records(TextInput& text, Format format, RecordSink& sink);

}  // namespace dkv::cli
