// The hashes of the tokens that the first admin has had. A node's admin.hash may still hold one of them, so a
// restore needs them to tell a replaced token from that of a new credentials folder.
//
// Each new topology file repeats the list, because the earlier files expire.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"
#include "topology/topology.hpp"

namespace dkv::backup {

class AdminTokens {
 public:
  /// What the topology files up to this point show. Damaged files are skipped. Errors: io_error,
  /// wrong_version.
  static Result<AdminTokens> read(const std::filesystem::path& folder, std::uint64_t last_point);

  bool contains(const std::string& hash) const;
  /// Returns whether the hash is new.
  bool add(const std::string& hash);
  /// Adds the first admin's token, if the topology has that user.
  void add_current(const Topology& topology);
  /// Adds the list's block to a topology file, unless it is empty. Errors: those of BlockWriter::add().
  Result<void> write(BlockWriter& file) const;

 private:
  /// Returns whether no earlier file can add anything.
  Result<bool> read_file(const std::filesystem::path& folder, PointInfo first_use);
  void add_older(const std::string& hash);

  std::vector<std::string> hashes_;  // newest first
};

}  // namespace dkv::backup
