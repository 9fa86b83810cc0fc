// The file in which a replica keeps writes that its shard has abandoned (R29).
//
//   name = ("tail-" AFTER "-to-" HEAD | "copy-" HEAD) ["-precaution"] ".writes"
//   file = frame* end
//
// The frames are those of messages/frame.hpp, and `end` is one without events. A tail has the log's frames
// after the position AFTER. A copy starts with the store's records, as puts that carry their versions.
// All calls block.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "actors/log/log.hpp"

namespace dkv {

inline constexpr std::string_view kSetAsideSuffix = ".writes";
/// Ends the name of a file that was saved only for lack of proof. Nothing shows that its writes were lost.
inline constexpr std::string_view kPrecautionSuffix = "-precaution.writes";

/// Writes such files beside the log, one at a time. After an error, call discard().
class SetAsideWriter {
 public:
  explicit SetAsideWriter(Log& log) : log_(log) {}

  /// Appends whole frames. Errors: those of the disk.
  Result<void> add(std::string_view frames);
  /// Appends the log's events after `after`, and gives the file its name, durably. Keeps no file that has
  /// only internal records. Errors: those of the disk and the log; unavailable if the log does not reach
  /// `after`.
  Result<void> finish(Position after, bool is_precaution = false);
  /// Deletes the unfinished file, even that of an earlier process.
  void discard();

 private:
  Result<void> add_log(Position after);

  Log& log_;
  std::unique_ptr<File> file_;  // null: none is begun
  Position last_;               // of the frames that were added
  bool has_user_writes_ = false;
};

/// Whether a client wrote or deleted this key. Expiry and the clean-up after a migration do not count.
bool is_client_write(const Event& event);

/// Calls `visit` with each event and its version, oldest first. Errors: io_error; corrupt, also for a file
/// that is truncated. Earlier events have been visited then.
Result<void> read_set_aside(const File& file, const std::function<void(const Event&, Position)>& visit);

}  // namespace dkv
