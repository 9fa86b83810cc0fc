#include "gateway/recovery/backup/folder/manifest.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "messages/codec/pack_position.hpp"
#include "messages/limits.hpp"
#include "topology/check.hpp"
#include "topology/codec.hpp"

namespace dkv::backup {

namespace {

constexpr std::size_t kManifestFields = 7;
constexpr std::size_t kShardEntryFields = 16;

void pack_point_info(Packer& out, PointInfo point) { out.uint(point.number).uint(point.time_ms); }

PointInfo read_point_info(Unpacker& in, std::uint64_t max_number) {
  PointInfo point;
  point.number = in.uint(max_number);
  point.time_ms = in.uint(kMaxTimeMs);
  return point;
}

void pack_shard_entry(Packer& out, const ShardEntry& entry) {
  out.array(kShardEntryFields).uint(entry.cut.shard.value).uint(entry.chain).uint(entry.cut.clock_ms);
  pack_position(out, entry.cut.base_start);
  pack_position(out, entry.cut.mark);
  pack_position(out, entry.log_end);
  pack_point_info(out, entry.base.first_use);
  pack_point_info(out, entry.base.first_log);
  out.uint(entry.base.records).uint(entry.base.bytes).uint(entry.base.log_bytes);
}

ShardEntry read_shard_entry(Unpacker& in, PointInfo point) {
  ShardEntry entry;
  in.array(kShardEntryFields);
  entry.cut.shard = ShardId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  entry.chain = in.uint();
  entry.cut.clock_ms = in.uint();
  entry.cut.base_start = read_position(in);
  entry.cut.mark = read_position(in);
  entry.log_end = read_position(in);
  entry.base.first_use = read_point_info(in, point.number);
  entry.base.first_log = read_point_info(in, point.number);
  entry.base.records = in.uint();
  entry.base.bytes = in.uint();
  entry.base.log_bytes = in.uint();
  return entry;
}

}  // namespace

std::vector<ShardCut> Manifest::cuts() const {
  std::vector<ShardCut> all;
  all.reserve(shards.size());
  for (const ShardEntry& entry : shards) all.push_back(entry.cut);
  return all;
}

bool Manifest::matches(const Topology& stored) const {
  return std::ranges::equal(stored.shards, cuts(), {}, &ShardInfo::id, &ShardCut::shard);
}

PointInfo Manifest::first_needed() const {
  PointInfo first = self;
  for (const ShardEntry& entry : shards) {
    if (entry.base.first_log.number != 0 && entry.base.first_log.number < first.number)
      first = entry.base.first_log;
  }
  return first;
}

std::vector<std::string> Manifest::shared_files() const {
  std::vector<std::string> names{topology_file(topology)};
  for (const ShardEntry& entry : shards) names.push_back(base_file(entry.base.first_use, entry.cut.shard));
  return names;
}

bool Manifest::seems_complete(const std::filesystem::path& folder) const {
  std::vector<std::string> needed = shared_files();
  needed.push_back(point_file(first_needed()));
  return std::all_of(needed.begin(), needed.end(),
                     [&](const std::string& name) { return BlockReader::open(folder, name).has_value(); });
}

std::string encode_manifest(const Manifest& manifest) {
  std::string bytes;
  Packer out(bytes);
  out.array(kManifestFields);
  pack_point_info(out, manifest.previous);
  pack_point_info(out, manifest.oldest);
  pack_point_info(out, manifest.topology);
  out.array(manifest.shards.size());
  for (const ShardEntry& entry : manifest.shards) pack_shard_entry(out, entry);
  return bytes;
}

Result<Manifest> read_manifest(const std::filesystem::path& folder, PointInfo point) {
  const auto file = BlockReader::open(folder, point_file(point));
  return file ? read_manifest(*file, point) : file.error();
}

Result<Manifest> read_manifest(const BlockReader& file, PointInfo point) {
  const auto bytes = file.read_last();
  if (!bytes) return bytes.error();
  Unpacker in;
  in.parse(*bytes, 1 + kManifestFields + kMaxShards * (1 + kShardEntryFields));
  in.array(kManifestFields);
  Manifest manifest{.self = point};
  manifest.previous = read_point_info(in, point.number - 1);
  manifest.oldest = read_point_info(in, point.number);
  manifest.topology = read_point_info(in, point.number);
  for (std::size_t left = in.array(); left > 0 && in.ok(); --left)
    manifest.shards.push_back(read_shard_entry(in, point));
  if (!in.done() || manifest.previous.number + 1 != point.number)
    return file.damage("its manifest is malformed");
  return manifest;
}

Result<TopologyPtr> read_topology(const std::filesystem::path& folder, PointInfo first_use) {
  const std::string name = topology_file(first_use);
  const auto file = BlockReader::open(folder, name);
  if (!file) return file.error();
  const auto bytes = file->read_last();
  if (!bytes) return bytes.error();
  auto topology = decode_topology(*bytes);
  if (topology) return std::make_shared<const Topology>(std::move(*topology));
  if (topology.error().code != Errc::wrong_version) return file->damage(topology.error().message);
  return Error{Errc::wrong_version, (folder / name).string() + " was written by a newer release of distrikv"};
}

Result<Manifest> last_intact_manifest(const std::filesystem::path& folder,
                                      const std::vector<PointInfo>& points) {
  for (auto point = points.rbegin(); point != points.rend(); ++point) {
    auto manifest = read_manifest(folder, *point);
    if (manifest || manifest.error().code != Errc::corrupt) return manifest;
  }
  return Manifest{};
}

}  // namespace dkv::backup
