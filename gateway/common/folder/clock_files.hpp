// Keeps the clocks of a node's shards on disk, one file for each, so that the next process knows how long
// this one has been gone: see actors/clock/README.md. One that cannot be read or written keeps nobody from
// serving.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/clock/shard_clock.hpp"
#include "gateway/common/folder/protected_file.hpp"

namespace dkv {

extern const FileFormat kClockFormat;

/// By this process's clocks.
MachineTime machine_time();

/// A release kept one clock for all shards of a node, in `from`. It goes on in each of `files` that is not
/// there yet, and `from` is removed.
void hand_down_clock(const std::string& from, const std::vector<std::string>& files);

class ClockFiles {
 public:
  /// The clock that is kept in `file`, or a new one. `wake` asks for a call of keep(), from any thread.
  std::shared_ptr<ShardClock> open(std::string file, std::function<void()> wake = {});
  /// The clock of a copy that has ended.
  void forget(const std::string& file);
  /// Every second: writes what has changed.
  void keep();
  /// When the process ends.
  void keep_all();

 private:
  struct Kept {
    std::string file;
    std::shared_ptr<ShardClock> clock;
    std::optional<KeptTime> last;
  };
  std::vector<Kept> all_;
};

}  // namespace dkv
