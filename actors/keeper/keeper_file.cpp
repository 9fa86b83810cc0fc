#include "actors/keeper/keeper_file.hpp"

#include <optional>
#include <xxhash.h>

#include "messages/codec/fields.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

constexpr std::uint64_t kFormatVersion = 1;
constexpr std::string_view kMagic = "dkvk";
constexpr std::size_t kHeaderBytes = 4 + 4 + 8;
constexpr std::size_t kMaxBodyBytes = kMaxTopologyBytes + 256;
constexpr std::size_t kMaxTokens = 32;
// Each file has space for twice its size plus this, so that a keeper with a full disk still votes.
constexpr std::uint64_t kKeeperSpareBytes = std::uint64_t{64} << 10;
constexpr std::array<const char*, 2> kNames = {"keeper-a", "keeper-b"};

/// The body, if the file holds a whole one.
std::optional<std::string_view> body_of(std::string_view bytes) {
  if (bytes.size() < kHeaderBytes || !bytes.starts_with(kMagic)) return std::nullopt;
  const auto length = get_little_endian<std::uint32_t>(bytes, 4);
  if (length > bytes.size() - kHeaderBytes) return std::nullopt;
  const std::string_view body = bytes.substr(kHeaderBytes, length);
  if (XXH3_64bits(body.data(), body.size()) != get_little_endian<std::uint64_t>(bytes, 8))
    return std::nullopt;
  return body;
}

void list_state(auto& io, Is<KeeperState> auto& m) {
  io.elements(m.incarnation, m.since, m.promised, m.accepted, at_most(m.topology, kMaxTopologyBytes));
}

}  // namespace

/// In one of the files.
struct KeeperFile::Found {
  bool whole = false;
  bool empty = false;
  std::uint64_t generation = 0;
  std::uint64_t cluster = 0;
  NodeId node;
  KeeperState state;
};

Result<KeeperFile::Found> KeeperFile::read(const File& file) {
  Found found;
  found.empty = file.size() == 0;
  const auto bytes = file.read(0, kHeaderBytes + kMaxBodyBytes);
  if (!bytes) return bytes.error();
  const auto body = body_of(*bytes);
  if (!body) return found;
  Unpacker in;
  in.parse(*body, kMaxTokens);
  if (in.array() == 0) in.fail();
  const std::uint64_t version = in.uint();
  if (in.ok() && version != kFormatVersion) {
    return Error{Errc::wrong_version,
                 "keeper: its files have format " + std::to_string(version) +
                     ", but this release supports only format 1; run the release that wrote them"};
  }
  FieldReader reader(in);
  reader.elements(found.generation, found.cluster, found.node);
  list_state(reader, found.state);
  // Its checksum is right: whoever wrote this was not us.
  if (!in.done())
    return Error{Errc::corrupt, "keeper: a state file has a valid checksum but invalid contents"};
  found.whole = true;
  return found;
}

std::optional<KeeperFile::Contents> KeeperFile::peek(Disk& disk) {
  Found newest;
  for (const char* name : kNames) {
    const auto file = disk.open(name, false);
    if (!file) continue;
    auto found = read(**file);
    if (found && found->whole && found->generation > newest.generation) newest = std::move(*found);
  }
  if (!newest.whole) return std::nullopt;
  return Contents{newest.node, std::move(newest.state)};
}

std::vector<std::string> KeeperFile::damaged_files(Disk& disk) {
  std::vector<std::string> damaged;
  bool is_empty = true;
  for (const char* name : kNames) {
    const auto file = disk.open(name, false);
    is_empty = !file || (*file)->size() == 0;
    const auto found = file ? read(**file) : Result<Found>(file.error());
    if (!found || !found->whole) damaged.emplace_back(name);
  }
  // Without a second file, a damaged first one is of a first start that did not finish.
  if (damaged.size() == kNames.size() && is_empty) damaged.clear();
  return damaged;
}

/// An unreadable file is replaced by an empty one, but only if the other is whole. It cannot be overwritten,
/// because the kernel first reads a block of which only a part is written.
Result<std::array<KeeperFile::Found, 2>> KeeperFile::read_both() {
  std::array<Found, 2> found;
  std::optional<std::pair<std::size_t, Error>> unreadable;
  for (std::size_t i = 0; i < found.size(); ++i) {
    auto file = disk_->open(kNames[i], true);
    if (!file) return file.error();
    auto read_one = read(**file);
    if (!read_one && read_one.error().code == Errc::io_error) {
      unreadable.emplace(i, read_one.error());
      continue;
    }
    if (!read_one) return read_one.error();
    if (read_one->whole && (read_one->cluster != cluster_ || read_one->node != node_))
      return Error{Errc::in_use, "keeper: its files belong to another node or cluster"};
    files_[i] = std::move(*file);
    reserve(*files_[i]);
    found[i] = std::move(*read_one);
  }
  if (!unreadable) return found;
  const std::size_t bad = unreadable->first;
  if (!found[1 - bad].whole) return unreadable->second;
  // The other may be whole only in the page cache.
  const auto other = files_[1 - bad]->read(0, files_[1 - bad]->size());
  if (!other) return other.error();
  if (auto written = write(*files_[1 - bad], *other); !written) return written.error();
  if (auto removed = disk_->remove(kNames[bad]); !removed) return removed.error();
  auto file = disk_->open(kNames[bad], true);
  if (!file) return file.error();
  files_[bad] = std::move(*file);
  return found;
}

Result<KeeperState> KeeperFile::open(std::uint64_t new_incarnation) {
  DKV_ASSERT(new_incarnation != 0);
  // R2: after a failed save, files_[first_] may be whole only in the page cache.
  const bool follows_failure = generation_ != 0;
  const auto found = read_both();
  if (!found) return found.error();
  const auto& [a, b] = *found;
  // The second is written once the first is synced. So without a second nothing was ever answered, and a
  // folder of a new incarnation is safe in any case: it counts nowhere until others admit it.
  if (!a.whole && b.empty) {
    KeeperState fresh;
    fresh.incarnation = new_incarnation;
    if (auto saved = save(fresh); !saved) return saved.error();
    return fresh;
  }
  if (!a.whole && !b.whole) {
    return Error{Errc::corrupt,
                 "keeper: neither keeper-a nor keeper-b can be read; stop this node, remove both files and "
                 "restart it to rejoin as a new keeper"};
  }
  const Found& newest = !b.whole || (a.whole && a.generation > b.generation) ? a : b;
  generation_ = newest.generation;
  if (!a.whole || !b.whole || a.generation != b.generation || follows_failure) {
    repaired_ = !a.whole || !b.whole;
    if (repaired_ || !follows_failure) first_ = &newest == &a ? 1 : 0;
    if (auto saved = save(newest.state); !saved) return saved.error();
  }
  return newest.state;
}

std::string KeeperFile::pack(const KeeperState& state) const {
  std::string body;
  Packer out(body);
  FieldWriter writer(out.array(9));
  writer.elements(kFormatVersion, generation_, cluster_, node_);
  list_state(writer, state);
  std::string bytes(kMagic);
  append_little_endian(bytes, static_cast<std::uint32_t>(body.size()));
  append_little_endian(bytes, static_cast<std::uint64_t>(XXH3_64bits(body.data(), body.size())));
  return bytes + body;
}

void KeeperFile::reserve(File& file) const {
  if (reserves_space_) file.reserve(2 * file.size() + kKeeperSpareBytes);
}

Result<void> KeeperFile::write(File& file, const std::string& bytes) {
  const bool grows = bytes.size() > file.size();
  if (auto written = file.write(0, {bytes}); !written) return written;
  if (grows) reserve(file);
  return file.sync();
}

Result<void> KeeperFile::save(const KeeperState& state) {
  ++generation_;
  const std::string bytes = pack(state);
  if (auto written = write(*files_[first_], bytes); !written) return written;
  first_ = 1 - first_;
  return write(*files_[first_], bytes);
}

}  // namespace dkv
