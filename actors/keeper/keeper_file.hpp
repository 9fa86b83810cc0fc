// What a keeper must not forget, on disk. Written whole, twice: into one file and, once that is synced, into
// the other; first into the one that is not known to be whole. So whenever a write is cut short, the other
// file is whole and holds everything that was ever answered; and when a file that was whole is damaged later,
// the other one holds the same. Only when neither can be read is something lost, and then open() says so.
//
//   file     = magic length checksum body
//   magic    = "dkvk"
//   length   = of the body, 4 bytes, little-endian
//   checksum = XXH3-64 of the body, 8 bytes, little-endian
//   body     = [1, generation, cluster, node, incarnation, since, promised, accepted, topology]    msgpack
//   promised, accepted = [counter, node, process];  topology = bytes, as topology/codec.hpp encodes it
//
// What an earlier, longer state left behind the body is of no concern. Blocks: for actors with a thread.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/disk.hpp"
#include "actors/safety_rule.hpp"
#include "messages/ids.hpp"
#include "messages/peer/ballot.hpp"

namespace dkv {

/// All that an acceptor is.
struct KeeperState {
  std::uint64_t incarnation = 0;  // made with the folder, never 0
  std::uint64_t since = 1;        // the topology version that made this folder a keeper's, as far as it knows
  Ballot promised;                // nothing below it will be accepted
  Ballot accepted;                // zero: nothing
  std::string topology;           // what was accepted; empty: nothing
  bool operator==(const KeeperState&) const = default;
};

class KeeperFile {
 public:
  KeeperFile(std::unique_ptr<Disk> disk, std::uint64_t cluster, NodeId node, SafetyRule reserves_space = {})
      : disk_(std::move(disk)), cluster_(cluster), node_(node), reserves_space_(reserves_space) {}

  /// First, and again after an error. Reads the state, and writes it again where one of its files was cut
  /// short or damaged; in an empty folder begins one of that incarnation. Errors: corrupt, wrong_version,
  /// in_use (another cluster's or node's), disk_full, io_error.
  Result<KeeperState> open(std::uint64_t new_incarnation);

  /// After success, and only then, `state` survives. After disk_full the old state or this one does, and
  /// save() may be tried again; after any other error nothing may be assumed, and open() must follow.
  Result<void> save(const KeeperState& state);

  /// A file was found damaged by open(), or cut short.
  bool was_repaired() const { return repaired_; }

  struct Contents {
    NodeId node;
    KeeperState state;
  };
  /// The newest readable state in a folder, if any. Writes nothing.
  static std::optional<Contents> peek(Disk& disk);
  /// The names of the files that open() would repair, or of both if it would refuse them. Writes nothing.
  static std::vector<std::string> damaged_files(Disk& disk);

 private:
  struct Found;

  static Result<Found> read(const File& file);
  void reserve(File& file) const;
  Result<std::array<Found, 2>> read_both();
  Result<void> write(File& file, const std::string& bytes);
  std::string pack(const KeeperState& state) const;

  std::unique_ptr<Disk> disk_;
  std::uint64_t cluster_;
  NodeId node_;
  SafetyRule reserves_space_;  // F6
  std::array<std::unique_ptr<File>, 2> files_;
  std::size_t first_ = 0;  // of files_, to be written: the other one is whole
  std::uint64_t generation_ = 0;
  bool repaired_ = false;
};

}  // namespace dkv
