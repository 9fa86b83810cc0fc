// The folder of a log. It names, opens, creates, recycles and removes segment files, and stores the seal.
// It reads no turns. All calls block, and return the errors of the disk.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/log/log_options.hpp"
#include "actors/log/log_seal.hpp"
#include "actors/log/segment_chain.hpp"

namespace dkv {

class LogFiles {
 public:
  static constexpr std::size_t kFewestSpares = 2;

  /// `options` must outlive it.
  LogFiles(std::unique_ptr<Disk> disk, const LogOptions& options)
      : disk_(std::move(disk)), options_(options) {}

  Disk& disk() { return *disk_; }
  const LogOptions& options() const { return options_; }

  /// Reads the folder and the seal, and returns the segments' numbers in order. Call this first. It may be
  /// called again, and then forgets the left-over segments.
  Result<std::vector<std::uint64_t>> list();
  /// The segment may be of any shard. Errors: io_error; corrupt, without the file's name.
  Result<OpenSegment> open_segment(std::uint64_t number) const;
  /// Durably creates the next segment, from a spare file if there is one. `zeros` follow its header.
  Result<OpenSegment> begin_segment(Position prev, SegmentBegins begins, std::string_view zeros = {});

  /// Frees the chain's first `count` segments. Their files may become spares.
  Result<void> free_oldest(SegmentChain& chain, std::size_t count, bool keeps_spares);
  Result<void> remove_spares(std::size_t kept);
  std::size_t spares() const { return spares_.size(); }
  /// The segment is no longer part of the log. Its file stays until remove_left_over().
  void leave_over(std::uint64_t number) { left_over_.push_back(number); }
  Result<void> remove_left_over();

  /// As it is on disk. It may be outdated: see LogDamage::current_seal().
  const std::optional<LogSeal>& stored_seal() const { return seal_; }
  bool is_seal_damaged() const { return is_seal_damaged_; }
  /// Records where the chain ends.
  Result<void> seal(const SegmentChain& chain);
  /// Marks the seal as a lower bound. Call before each append.
  Result<void> unseal();
  Result<void> remove_damaged_seal();

 private:
  Result<void> free_segment(const OpenSegment& segment, bool keeps_spares);
  Result<void> read_seal(bool exists);
  Result<void> write_seal(const LogSeal& seal);

  std::unique_ptr<Disk> disk_;
  const LogOptions& options_;
  std::uint64_t next_number_ = 1;
  std::vector<std::string> spares_;  // files to be overwritten as the next segments
  std::size_t most_spares_ = kFewestSpares;
  std::vector<std::uint64_t> left_over_;
  std::optional<LogSeal> seal_;
  bool is_seal_damaged_ = false;
};

}  // namespace dkv
