// What `distrikv backup` asks a shard's primary, inside an rpc maintenance request. The format is specified
// in messages/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "messages/ids.hpp"
#include "messages/result.hpp"

namespace dkv::backup {

/// Records from `from_key` on, including reserved ones. Answered by a Chunk, once that is committed.
struct ChunkQuery {
  std::string from_key;
  std::uint64_t max_bytes = 0;
  Position stubs_upto{};  // records up to this version come without their values
  bool operator==(const ChunkQuery&) const = default;
};

/// Committed frames after `from`. Answered by Frames.
struct FramesQuery {
  Position from;
  bool waits = false;  // for up to a second, if there are none yet
  bool operator==(const FramesQuery&) const = default;
};

/// Holds back everything after the primary's last event, for a short time. Answered by Marked.
struct MarkQuery {
  bool operator==(const MarkQuery&) const = default;
};

/// Ends that pause. The empty answer confirms that nothing after `mark` has been revealed; otherwise the
/// request fails as unavailable.
struct CheckQuery {
  Position mark;
  std::uint64_t topology_version = 0;
  bool operator==(const CheckQuery&) const = default;
};

/// A restore point of this time is durable. The answer is empty.
struct Completed {
  std::uint64_t unix_ms = 0;
  bool operator==(const Completed&) const = default;
};

struct Query {
  std::uint64_t run = 0;  // tells concurrent backups apart
  std::variant<ChunkQuery, FramesQuery, MarkQuery, CheckQuery, Completed> step{};
  /// A ShardInfo::change, or 0 for none. The query fails with condition_failed unless the primary has seen
  /// that state; a check needs it to be the current one. With it, the answer ends with the current state.
  std::optional<std::uint64_t> state{};
  bool operator==(const Query&) const = default;
};

// Decoded answers hold views into their bytes.

struct Chunk {
  Position at;
  std::string_view next_key;  // empty: this is the last chunk
  std::string_view records;   // see peer/records.hpp
};

struct Frames {
  LogReach reach = LogReach::found;  // of FramesQuery::from
  std::string_view frames;
};

struct Marked {
  Position mark;
  std::uint64_t clock_ms = 0;
};

std::string encode(const Query& query);
std::string encode(const Chunk& chunk);
std::string encode(const Frames& frames);
std::string encode(const Marked& marked);
void append_state(std::string& answer, std::uint64_t state);

// Errors: bad_request.
/// Removes what append_state() has added.
Result<std::uint64_t> take_state(std::string& answer);
Result<Query> decode_query(std::string_view bytes);
Result<Chunk> decode_chunk(std::string_view bytes);
Result<Frames> decode_frames(std::string_view bytes);
Result<Marked> decode_marked(std::string_view bytes);

}  // namespace dkv::backup
