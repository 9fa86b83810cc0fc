// The lines of an undo file. Each is one JSON object.
//
//     file   = {"distrikv_undo":1}, origin, entry*
//     origin = {"kvs":[],"undo":{"cluster","id","site","keepers","entries","check"}}
//     entry  = a line of `distrikv export` with "undo":{note}     the restore replaces or deletes this record
//            | {"kvs":[],"undo":{"key",note}}                     the restore adds this key
//     note   = "time_ms", "wrote"?, "wrote_ttl_ms"?, "check"
//
// The empty "kvs" makes `import` skip a line. The files of 0.5.0 have no origin and no notes.
// A check covers the decoded fields, so a change of line ends, spaces or escapes does no harm.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/recovery/restore/record_stream.hpp"
#include "messages/rpc.hpp"
#include "topology/lineage.hpp"

namespace dkv::cli {

struct UndoOrigin {
  std::string cluster;  // its name
  Lineage lineage{};
  /// The file has at least so many. A finished restore has written exactly these.
  std::uint64_t entries = 0;
};

struct UndoEntry {
  rpc::ScanItem before{};  // only the key, if that was missing
  UndoNote note{};
};

std::uint64_t digest_of_write(std::string_view value, std::string_view content_type);

/// The first two lines. Their size does not depend on `origin.entries`.
std::string undo_file_start(const UndoOrigin& origin);
void append_undo_entry(std::string& out, const UndoEntry& entry);

/// Tells a file from all others, however it is spelled, and even while it grows.
std::string undo_file_id(const UndoEntry& first);

bool is_undo_header(std::string_view line);
/// Errors: bad_request, with what is wrong with the line; wrong_version if it is a record of 0.5.0.
Result<UndoOrigin> parse_undo_origin(std::string_view line);
Result<UndoEntry> parse_undo_entry(std::string_view line);

}  // namespace dkv::cli
