// What `distrikv backup` asks a shard's primary, inside an rpc maintenance request. The format is specified
// in messages/README.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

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

/// The longest query, answer or error message of a mark or a check.
inline constexpr std::size_t kMaxCutStepBytes = 1024;

struct PlannedShard {
  ShardId shard;
  std::uint64_t mark_state = 0;  // see Query::state
  std::uint64_t check_state = 0;
};

/// The query of rpc::Service::cut: the node sends every primary a mark, and then a check. Answered by a
/// CutReport. It fails as unavailable if the node has another topology.
struct CutPlan {
  std::uint64_t run = 0;
  std::uint64_t topology_version = 0;
  std::vector<PlannedShard> shards{};  // all of that topology, in its order
};

/// What a primary has answered to a mark or a check.
struct CutAnswer {
  Errc code = Errc::ok;
  std::string bytes{};  // or the error's message
};

/// Both lists are in the plan's order.
struct CutReport {
  std::vector<CutAnswer> marks;
  std::vector<CutAnswer> checks;
};

std::string encode(const CutPlan& plan);
std::string encode(const CutReport& report);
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
Result<CutPlan> decode_cut_plan(std::string_view bytes);
Result<CutReport> decode_cut_report(std::string_view bytes);

}  // namespace dkv::backup
