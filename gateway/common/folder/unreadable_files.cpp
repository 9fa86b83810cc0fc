#include "gateway/common/folder/unreadable_files.hpp"

#include <cerrno>
#include <chrono>
#include <fcntl.h>
#include <filesystem>
#include <thread>
#include <unistd.h>
#include <vector>

#include "actors/keeper/keeper_file.hpp"
#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/failed_reads.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {

// One a second, for as long as DiskFaults waits.
constexpr int kUnreadableAttempts = 10;

// The alignment that O_DIRECT needs.
constexpr std::size_t kProbeBlockBytes = 4096;

/// A file that is gone, or a file system that refuses `flags`, is no read error.
bool can_read_with(int flags, const FailedRead& read) {
  const Descriptor file(::open(read.path.c_str(), O_RDONLY | O_CLOEXEC | flags));
  if (file.get() < 0) return errno == ENOENT || errno == EINVAL;
  alignas(kProbeBlockBytes) char block[kProbeBlockBytes];
  const std::uint64_t end = read.offset + read.bytes;
  for (std::uint64_t at = read.offset - read.offset % sizeof block; at < end; at += sizeof block) {
    if (::pread(file.get(), block, sizeof block, static_cast<off_t>(at)) < 0) return errno == EINVAL;
  }
  return true;
}

/// File systems report damage to their own structures with the last two.
bool is_media_error(int code) { return code == EIO || code == EBADMSG || code == EUCLEAN; }

/// Returns the error code.
int list_folder(const std::string& folder, std::vector<std::string>& paths) {
  std::error_code code;
  for (std::filesystem::directory_iterator entry(folder, code), end; !code && entry != end;
       entry.increment(code))
    paths.push_back(entry->path());
  return code.value();
}

/// The format does not matter, because only the copy can be read.
bool is_unreadable_with_copy(const std::string& path) {
  return is_unreadable(path) && !read_protected(path, kIncarnationFormat);
}

/// Whether the disk itself still reads the file's start. The page cache would hide that it has failed.
bool disk_reads(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0 && can_read_again({path, 0, 1});
}

bool keeps_holding(const std::function<bool()>& condition) {
  for (int attempt = 0; attempt < kUnreadableAttempts; ++attempt) {
    if (!condition()) return false;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  return condition();
}

/// Renames `name` in `folder`, and returns the warning for that.
std::string rename_unreadable(const std::string& folder, const std::string& name) {
  const std::string from = folder + "/" + name;
  std::error_code code;
  std::string to;
  for (int number = 1; to.empty() || std::filesystem::exists(to, code); ++number)
    to = (folder + "/unreadable-").append(name).append("-").append(std::to_string(number));
  std::filesystem::rename(from, to, code);
  const auto moved = code ? system_error(code.value(), "cannot rename", from) : sync_folder(folder);
  return from + " is unreadable" +
         (moved ? ", and is replaced. It was moved to " + to : ": " + moved.error().message);
}

struct KeptIdentity {
  std::string node;
  std::uint64_t cluster = 0;
};

std::optional<KeptIdentity> identity_in_keeper(const std::string& data) {
  const std::string folder = data + "/" + DataFolder::kKeeperFolder;
  if (!disk_reads(folder + "/keeper-a") && !disk_reads(folder + "/keeper-b")) return std::nullopt;
  PosixDisk disk(folder, PosixDisk::Access::read_only);
  const auto keeper = KeeperFile::peek(disk);
  if (!keeper) return std::nullopt;
  const auto topology = decode_topology(keeper->state.topology);
  const NodeInfo* self = topology ? topology->find_node(keeper->node) : nullptr;
  if (self == nullptr) return std::nullopt;
  return KeptIdentity{self->name, topology->id};
}

}  // namespace

bool is_unreadable(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  char byte = 0;
  if (file.get() >= 0 && pread_with_retries(file.get(), &byte, 1, 0) >= 0) return false;
  std::vector<std::string> paths;
  return is_media_error(errno == EISDIR ? list_folder(path, paths) : errno);
}

bool can_read_again(const FailedRead& read) {
  if (read.bytes == 0) return !is_unreadable(read.path);
  return can_read_with(O_DIRECT, read) && can_read_with(0, read);
}

std::optional<std::string> unreadable_part(const DataFolder::ShardFolder& folder) {
  std::vector<std::string> paths;
  for (const std::string& path : {folder.log, folder.store}) {
    if (is_media_error(list_folder(path, paths))) return path;
  }
  for (const std::string& path : paths) {
    if (::access(path.c_str(), F_OK) != 0 && is_media_error(errno)) return path;
  }
  std::string incarnation = folder.log + "/" + DataFolder::kIncarnationFile;
  if (is_unreadable_with_copy(incarnation)) return incarnation;
  return std::nullopt;
}

void replace_unreadable_files(const std::string& data, const std::function<void(const std::string&)>& warn) {
  // Not the topology: with an older one, the node could delete a copy that it was given since.
  std::vector<std::string> names{DataFolder::kIdentityFile, DataFolder::kFoundersFile};
  std::optional<KeptIdentity> identity;
  // Reading the keeper's state also shows that the rest of the disk works.
  const bool is_lasting = keeps_holding([&] {
    std::erase_if(names,
                  [&](const std::string& name) { return !is_unreadable_with_copy(data + "/" + name); });
    if (!names.empty()) identity = identity_in_keeper(data);
    return !names.empty() && identity;
  });
  if (!is_lasting) return;
  auto locked = DataFolder::inspect(data);
  if (!locked) return;  // the start reports it
  for (const std::string& name : names) {
    if (name != DataFolder::kIdentityFile) {
      warn(rename_unreadable(data, name));
      continue;
    }
    // In one step, because a folder without this file counts as somebody else's.
    const auto written = locked->write_identity(identity->node, identity->cluster);
    warn((data + "/")
             .append(name)
             .append(" is unreadable")
             .append(written ? ", and was written again from the keeper's state"
                             : ": " + written.error().message));
  }
}

void replace_unreadable_keeper(const DataFolder& data, const std::function<void(const std::string&)>& warn) {
  const std::string folder = data.path() + "/" + DataFolder::kKeeperFolder;
  const bool is_lasting = keeps_holding([&] {
    PosixDisk disk(folder, PosixDisk::Access::read_only);
    return (is_unreadable(folder + "/keeper-a") || is_unreadable(folder + "/keeper-b")) &&
           !KeeperFile::peek(disk) && disk_reads(data.path() + "/" + DataFolder::kIdentityFile);
  });
  if (is_lasting) warn(rename_unreadable(data.path(), DataFolder::kKeeperFolder));
}

}  // namespace dkv
