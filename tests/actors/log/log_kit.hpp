// A log on a simulated disk.
#pragma once

#include <algorithm>
#include <gtest/gtest.h>

#include "actors/log/log.hpp"
#include "tests/sim/world/disk.hpp"

// Other tests of this program have another kShard.
namespace dkv::log_kit {

inline constexpr ShardId kShard{3};
inline constexpr std::uint64_t kSalt = 0x5a17;

class LogTest : public testing::Test {
 protected:
  static FrameBytes frame(std::uint64_t seq, const std::string& value = "value", std::uint64_t epoch = 1,
                          std::uint64_t prev_epoch = 1) {
    FramePacker packer;
    packer.add({EventType::put, "key-" + std::to_string(seq), value});
    const Epoch before = seq == 1 ? Epoch{0} : Epoch{prev_epoch};
    return packer.finish(kShard, Epoch{epoch}, {before, Seq{seq - 1}}, Seq{0});
  }
  static Position at(std::uint64_t seq) { return seq == 0 ? Position{} : Position{Epoch{1}, Seq{seq}}; }

  Log make_log(std::uint64_t segment_bytes = 4096, std::uint64_t retain_bytes = 1 << 20) {
    return Log(std::make_unique<sim::SimDisk>(platter_, watch_, random_),
               {kShard, kSalt, segment_bytes, retain_bytes});
  }
  /// Seqs replayed, or the error.
  static Result<std::vector<std::uint64_t>> open(Log& log, Position applied = {}) {
    std::vector<std::uint64_t> seqs;
    auto opened = log.open(
        applied, [&](std::string_view, const FrameView& found) { seqs.push_back(found.last().seq.value); });
    if (!opened) return opened.error();
    return seqs;
  }
  static std::vector<std::uint64_t> upto(std::uint64_t last, std::uint64_t first = 1) {
    std::vector<std::uint64_t> seqs;
    for (std::uint64_t seq = first; seq <= last; ++seq) seqs.push_back(seq);
    return seqs;
  }
  /// Appends one frame a turn.
  void fill(Log& log, std::uint64_t first, std::uint64_t last) {
    for (std::uint64_t seq = first; seq <= last; ++seq) {
      ASSERT_TRUE(log.append({frame(seq)}, at(seq)).has_value());
    }
  }
  std::string& only_file() { return platter_.files.begin()->second.content; }
  std::ptrdiff_t spares() const {
    return std::count_if(platter_.files.begin(), platter_.files.end(),
                         [](const auto& file) { return file.first.starts_with("spare-"); });
  }
  /// Where its turns end: what follows are zeros.
  std::size_t turns_end() { return only_file().find_last_not_of('\0') + 1; }

  sim::Platter platter_;
  sim::Stopwatch watch_;
  sim::Random random_{1};
};

}  // namespace dkv::log_kit
