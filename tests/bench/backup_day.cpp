// Writes the folder that `backup --follow` would leave after many seconds, without waiting for them.
// Usage: backup_day FOLDER KEYS POINTS WRITES_PER_POINT [CONTENT_TYPE].
//
// Four shards have the keys key:0000000000 and so on, with values of 100 bytes that start with the number of
// their point. Each write is a frame of its own. The first key changes once a minute, the second never, and
// the others at random. With CONTENT_TYPE, every record has that type.
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <random>
#include <unistd.h>

#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"
#include "messages/frame.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/keys.hpp"
#include "topology/codec.hpp"
#include "topology/generate.hpp"
#include "topology/toml.hpp"

// Two syncs for each file would take minutes. The benchmark syncs once afterwards.
// The linker puts this in the place of fsync() and fdatasync().
extern "C" int skip_sync(int /*file*/) { return 0; }

namespace dkv::backup {
namespace {

void require(const Result<void>& done) {
  if (done) return;
  std::fprintf(stderr, "backup_day: %s\n", done.error().message.c_str());
  std::exit(1);
}

std::string key_of(std::uint64_t number) {
  return "key:" + std::to_string(10'000'000'000 + number).substr(1);
}

class DayWriter {
 public:
  DayWriter(std::filesystem::path folder, std::uint64_t keys, std::uint64_t start_ms, std::string type)
      : folder_(std::move(folder)),
        keys_(keys),
        type_(std::move(type)),
        manifest_{.self = {1, start_ms}, .topology = {1, start_ms}} {
    std::filesystem::create_directories(folder_ / kPointsFolder);
    StagedFile format(folder_ / "next");
    require(format.append(kFormatLine));
    require(format.publish(folder_ / kFormatFile));
    BlockWriter file(folder_ / "next");
    require(file.add(kPlainStream, encode(topology_)));
    require(file.publish(folder_, topology_file(manifest_.self)));
    for (const ShardInfo& shard : topology_.shards) add_base(shard.id);
    store_point({});
  }

  void add_point(std::uint64_t writes) {
    manifest_.previous = manifest_.self;
    manifest_.self = {manifest_.self.number + 1, manifest_.self.time_ms + 1000};
    std::map<std::uint64_t, std::string> logs;
    for (std::uint64_t i = 0; i < writes; ++i) {
      const std::string key =
          key_of(i == 0 && manifest_.self.number % 60 == 0 ? 0 : 2 + random_() % (keys_ - 2));
      ShardEntry& entry = manifest_.shards.at(topology_.owner_of(key).value - 1);
      FramePacker frame;
      if (!type_.empty()) frame.add({.key = type_key(slot_of(key).value, key), .value = type_});
      frame.add({.key = key, .value = next_value()});
      logs[entry.chain] += *frame.finish(entry.cut.shard, Epoch{1}, entry.log_end, entry.log_end.seq);
      entry.log_end.seq.value += type_.empty() ? 1U : 2U;
      entry.cut.mark = entry.log_end;
      if (entry.base.first_log.number == 0) entry.base.first_log = manifest_.self;
    }
    store_point(logs);
  }

 private:
  std::string next_value() {
    std::string value = std::to_string(manifest_.self.number) + ' ';
    while (value.size() < 100) value += std::to_string(random_());
    return value.substr(0, 100);
  }

  void add_base(ShardId shard) {
    BlockWriter file(folder_ / "next");
    RecordPacker chunk;
    const auto add = [&](const RecordView& record) {
      if (chunk.size() >= kSnapshotChunkBytes) require(file.add(kPlainStream, chunk.finish()));
      chunk.add(record);
    };
    std::map<std::string, Position> types;
    Position head{Epoch{1}, Seq{0}};
    for (std::uint64_t number = 0; number < keys_; ++number) {
      const std::string key = key_of(number);
      if (topology_.owner_of(key) != shard) continue;
      if (!type_.empty()) types[type_key(slot_of(key).value, key)] = {head.epoch, Seq{++head.seq.value}};
      ++head.seq.value;
      add({key, head, next_value()});
    }
    for (const auto& [key, version] : types) add({key, version, type_});
    require(file.add(kPlainStream, chunk.finish()));
    require(file.publish(folder_, base_file(manifest_.self, shard)));
    manifest_.shards.push_back({{shard, head, head}, shard.value, head, {manifest_.self, head.seq.value}});
  }

  void store_point(const std::map<std::uint64_t, std::string>& logs) {
    for (ShardEntry& entry : manifest_.shards) entry.cut.clock_ms = manifest_.self.time_ms;
    BlockWriter file(folder_ / "next");
    for (const auto& [chain, frames] : logs) require(file.add(chain, frames));
    require(file.add(kPlainStream, encode_manifest(manifest_)));
    require(file.publish(folder_, point_file(manifest_.self)));
  }

  std::filesystem::path folder_;
  std::uint64_t keys_;
  std::string type_;
  Manifest manifest_;
  Topology topology_ = *parse_topology(*generate_toml({.shards = 4, .base = "127.0.0.2"}), "day.toml");
  std::mt19937_64 random_{keys_};
};

}  // namespace
}  // namespace dkv::backup

int main(int argc, char** argv) {
  const auto number = [&](int index) -> std::uint64_t { return std::strtoull(argv[index], nullptr, 10); };
  if (argc < 5 || argc > 6 || number(2) < 3) {
    std::fprintf(
        stderr,
        "usage: backup_day FOLDER KEYS POINTS WRITES_PER_POINT [CONTENT_TYPE], with at least 3 keys\n");
    return 2;
  }
  const std::uint64_t start_s = static_cast<std::uint64_t>(std::time(nullptr)) - number(3);
  dkv::backup::DayWriter writer(argv[1], number(2), start_s * 1000, argc == 6 ? argv[5] : "");
  for (std::uint64_t point = 1; point < number(3); ++point) writer.add_point(number(4));
  return 0;
}
