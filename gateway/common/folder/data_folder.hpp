// A node's data folder: whose it is, and that only one process uses it. Layout:
//   lock         held (flock) while the node runs; its pid
//   node.json    format version, node, cluster and incarnation; written once, when the folder is first used
//   starts       how many processes in a row have ended in a crash soon after their start
//   keeper/      the newest topology that the node remembers; on a keeper's node what it has promised and
//   accepted shard-NAME/  one per shard placed here: log segments, and its incarnation; store/ below it is
//   the LMDB
//                environment
//   topology     the cluster's newest, once a command has changed its layout
//   founders     the cluster's identity
//   seen-cluster  the node found a running cluster while it was empty, and must never form one
//   damaged-NAME-1  what was left of such a folder when a part of it was missing
//   split-1      the data of a second cluster that this node bootstrapped by mistake
// LMDB and the log both break when two processes open them, and would serve anything that a wrong folder
// holds: so both are checked before anything is opened, and a refusal changes nothing.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "gateway/common/folder/protected_file.hpp"
#include "messages/result.hpp"

namespace dkv {

class DataFolder {
 public:
  static constexpr const char* kKeeperFolder = "keeper";
  static constexpr const char* kTopologyFile = "topology";
  static constexpr const char* kFoundersFile = "founders";
  static constexpr const char* kIdentityFile = "node.json";
  static constexpr const char* kSeenClusterFile = "seen-cluster";
  // For set_aside(): see gateway/server/node/former_copies.hpp.
  static constexpr const char* kFormerPrefix = "former-";
  static constexpr const char* kKeptPrefix = "kept-";
  // In a shard's folder.
  static constexpr const char* kIncarnationFile = "incarnation";
  static constexpr const char* kClockFile = "clock";

  /// The errors of take() that can be found without changing or locking anything.
  static Result<void> check(const std::string& path, const std::string& node,
                            std::optional<std::uint64_t> cluster_id);
  /// Makes the folder if it is missing, locks it, and makes or checks its identity. Errors: in_use (another
  /// process has it, or it belongs to another node or cluster, or to somebody else altogether),
  /// wrong_version, io_error, disk_full (it cannot be written to).
  static Result<DataFolder> take(const std::string& path, const std::string& node, std::uint64_t cluster_id);
  /// Whether it is some node's already.
  static bool is_taken(const std::string& path);
  /// Durably writes kSeenClusterFile, and makes the folder if it is missing. Does not take the folder.
  static Result<void> note_seen_cluster(const std::string& path);
  static bool has_seen_cluster(const std::string& path);
  /// node_name() of a folder that is taken, without its lock.
  static Result<std::string> owner(const std::string& path) { return DataFolder(path, -1).node_name(); }
  /// Locks an existing folder in order to look at it: neither makes nor checks nor changes anything but the
  /// lock's pid, and not even that where the file system is mounted to be read only. Errors: bad_request (it
  /// is no data folder), in_use (a process has it), io_error.
  static Result<DataFolder> inspect(const std::string& path);

  const std::string& path() const { return path_; }
  /// Of one that was taken. Made with the folder, and like no other's.
  const std::string& incarnation() const { return incarnation_; }

  /// Of one that was taken: how many processes before this one, in a row, have neither ended cleanly nor been
  /// told to have lasted.
  std::uint64_t crashes() const { return crashes_; }
  /// This process has lasted, or ends cleanly: the next one counts from nothing.
  void forget_crashes();
  /// Keeps the ballast (ballast.hpp) in the lock file. Every start truncates that file, and so finds space.
  void tend_ballast();

  /// The folder of a shard's log, and in it that of its store; made durably if missing. Its incarnation is
  /// made with it: a copy that was wiped is a new member of its shard. Errors: also corrupt.
  struct ShardFolder {
    std::string log;
    std::string store;
    std::uint64_t incarnation = 0;  // 0 where it was not asked for
  };
  Result<ShardFolder> shard_folder(const std::string& shard_name) const;
  /// Gives what is there of a shard another name, which is returned: its folder is to be made anew.
  Result<std::string> set_aside(const std::string& shard_name, const char* prefix = "damaged-") const;
  /// Renames any folder in it to `stem`-N, and returns that path.
  Result<std::string> rename_aside(const std::string& folder, const std::string& stem) const;
  /// The folders that were set aside with kFormerPrefix, and the names of their shards.
  std::map<std::filesystem::path, std::string> former_copies() const;
  /// Moves the shards, the topology, the founders and the keeper's state into a new subfolder, and returns
  /// its path.
  Result<std::string> set_all_aside() const;
  /// The keeper's; made durably if missing.
  Result<std::string> keeper_folder() const;
  /// The same, made or not.
  ShardFolder shard_paths(const std::string& shard_name) const;
  /// Those that are there, sorted. Errors: io_error.
  Result<std::vector<std::string>> shard_names() const;
  /// Whose folder it says it is. Errors: corrupt, wrong_version, io_error.
  Result<std::string> node_name() const;
  /// Writes node.json, or replaces it.
  Result<void> write_identity(const std::string& node, std::uint64_t cluster_id);

 private:
  DataFolder(std::string path, int lock) : path_(std::move(path)), lock_(lock) {}

  Result<void> claim(const std::string& node, std::uint64_t cluster_id);
  Result<void> check_identity(const std::string& text, const std::string& node,
                              std::optional<std::uint64_t> cluster_id);
  Result<void> write_pid() const;
  void count_start();

  std::string path_;
  Descriptor lock_;
  std::string incarnation_;
  std::uint64_t crashes_ = 0;
};

extern const FileFormat kIdentityFormat;
extern const FileFormat kIncarnationFormat;
/// The content of a shard's incarnation file.
std::string incarnation_text(std::uint64_t incarnation);

/// Bits that nobody can guess, from the system.
std::uint64_t random_number();

}  // namespace dkv
