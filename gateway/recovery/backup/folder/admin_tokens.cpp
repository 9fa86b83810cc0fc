#include "gateway/recovery/backup/folder/admin_tokens.hpp"

#include <algorithm>
#include <ranges>

#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"
#include "messages/try.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::backup {

namespace {

constexpr std::uint64_t kAdminTokensStream = 1;
/// Bounds a topology file's growth. The hash that the nodes have is added again by each run.
constexpr std::size_t kMaxAdminTokens = 1000;

}  // namespace

Result<AdminTokens> AdminTokens::read(const std::filesystem::path& folder, std::uint64_t last_point) {
  DKV_TRY(const auto names, names_in(folder / kTopologiesFolder));
  AdminTokens tokens;
  for (const std::string& name : names | std::views::reverse) {
    const auto first_use = point_in_name(name);
    if (!first_use || first_use->number > last_point) continue;
    const auto is_complete = tokens.read_file(folder, *first_use);
    if (!is_complete && is_complete.error().code != Errc::corrupt) return is_complete.error();
    if (is_complete && *is_complete) break;
  }
  return tokens;
}

Result<bool> AdminTokens::read_file(const std::filesystem::path& folder, PointInfo first_use) {
  DKV_TRY(const auto file, BlockReader::open(folder, topology_file(first_use)));
  DKV_TRY(const auto block, file.block_at(0));
  if (block.stream == kAdminTokensStream) {
    DKV_TRY(const auto bytes, file.read(block));
    for (std::size_t at = 0; at < bytes.size(); at += kTokenHashBytes)
      add_older(bytes.substr(at, kTokenHashBytes));
    return true;
  }
  DKV_TRY(const auto topology, read_topology(folder, first_use));
  const auto admin = std::ranges::find(topology->users, kFirstAdminName, &User::name);
  if (admin != topology->users.end()) add_older(admin->token_hash);
  return topology->users.empty();
}

bool AdminTokens::contains(const std::string& hash) const { return std::ranges::contains(hashes_, hash); }

void AdminTokens::add_older(const std::string& hash) {
  if (!contains(hash)) hashes_.push_back(hash);
}

bool AdminTokens::add(const std::string& hash) {
  if (hash.size() != kTokenHashBytes || contains(hash)) return false;
  hashes_.insert(hashes_.begin(), hash);
  hashes_.resize(std::min(hashes_.size(), kMaxAdminTokens));
  return true;
}

void AdminTokens::add_current(const Topology& topology) {
  const auto admin = std::ranges::find(topology.users, kFirstAdminName, &User::name);
  if (admin != topology.users.end()) add(admin->token_hash);
}

Result<void> AdminTokens::write(BlockWriter& file) const {
  std::string bytes;
  for (const std::string& hash : hashes_) bytes += hash;
  return bytes.empty() ? Result<void>() : file.add(kAdminTokensStream, bytes);
}

}  // namespace dkv::backup
