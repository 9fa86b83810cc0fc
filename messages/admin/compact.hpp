// The query and answer of rpc::Service::compact. The first query of a run starts a compaction. The client
// repeats it until the answer says that the compaction is done, or is an error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/result.hpp"

namespace dkv::compact {

struct Query {
  std::uint64_t run = 0;  // random for each run of the command
  // Releases before 0.5.0 reject the next two.
  /// Nothing is compacted. The answer has the live bytes now, and after a compaction with compression.
  bool only_estimates = false;
  /// A node that has not learned this setting yet answers `unavailable`.
  std::optional<bool> compression{};
};

struct Answer {
  bool is_done = false;
  std::uint64_t bytes_before = 0;  // of the store's file
  std::uint64_t bytes_after = 0;   // an estimate until it is done
  std::uint64_t bytes_written = 0;
  /// The live bytes without compression. Only in an estimate, or if they should have been expanded and were
  /// not.
  std::uint64_t plain_bytes = 0;
  bool operator==(const Answer&) const = default;
};

std::string encode(const Query& query);
std::string encode(const Answer& answer);
/// Errors: bad_request.
Result<Query> decode_query(std::string_view bytes);
/// Errors: internal.
Result<Answer> decode_answer(std::string_view bytes);

}  // namespace dkv::compact
