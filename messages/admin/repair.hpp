// What nodes and the CLI both say about the repair of a copy.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace dkv {

/// In a steward's peer::CopyQuery::request: the primary is to be the only copy in sync (C4). It answers
/// CopyPart::opening until it has passed a scrub. Releases before 0.3.0 ignore the flag.
inline constexpr std::uint64_t kAsksForScrub = std::uint64_t{1} << 61;

/// As MemberStatus::state: the replica will be rebuilt once its primary has passed a scrub.
inline constexpr std::string_view kAwaitingRepair = "awaiting_repair";

/// For people: the old files and their replacement do not both fit.
inline constexpr const char* kNoRoomForBoth = "the disk has no room for a second copy";

/// The command that saves a shard whose copies are all damaged. `others` are the nodes with its other copies.
inline std::string salvage_command_line(const std::string& shard, const std::vector<std::string>& others) {
  std::string command = "distrikv salvage DATA_DIR --shard " + shard;
  if (others.empty()) return command;
  command += " --force";
  for (const std::string& node : others) command += " --from COPY_OF_" + node;
  return command;
}

/// Explains the placeholders that this command has if there are other copies.
inline std::string salvage_placeholders(const std::string& shard) {
  return "Each COPY_OF is that node's data folder, or just shard-" + shard +
         " from it, copied to this machine. Stop this machine's node last, and start it first";
}

/// The same, if there are any. It follows a sentence without a full stop.
inline std::string salvage_explanation(const std::string& shard, const std::vector<std::string>& others) {
  return others.empty() ? "" : ". " + salvage_placeholders(shard);
}

inline std::string salvage_advice(const std::string& shard, const std::vector<std::string>& others) {
  return salvage_command_line(shard, others) + salvage_explanation(shard, others);
}

}  // namespace dkv
