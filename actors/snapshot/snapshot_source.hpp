// The primary's end of a snapshot. It reads one chunk per turn from the newest state, so that clients never
// wait for more, and sends it once its contents are committed (R17). No read of the store outlives its turn,
// so a slow destination costs nothing.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "actors/outbox.hpp"
#include "actors/store/shard_copy.hpp"

namespace dkv {

class SnapshotSource {
 public:
  /// `outbox` must outlive it. `sound_source` is rule D4: a damaged copy starts no snapshot.
  SnapshotSource(Outbox& outbox, SafetyRule sound_source) : outbox_(outbox), sound_source_(sound_source) {}

  /// Ignores a repeat, and lets any other request replace the sender's unread one. Refuses requests beyond
  /// the limit.
  void on_request(const Address& from, peer::SnapshotRequest request, Effects& out);
  bool has_chunk_to_read() const { return !requests_.empty() && !requests_.front().disk.is_pending(); }
  /// Reads the chunk for the oldest request. Requires has_chunk_to_read(), and that `head`, the last event in
  /// `copy`, ends a frame.
  void read_chunk(ShardCopy& copy, Position head, Epoch epoch, Effects& out);

  static void refuse(const Address& from, const peer::SnapshotRequest& request, Effects& out);
  /// Refuses the unread requests.
  void refuse_all(Effects& out);

 private:
  struct Request {
    Address from;
    peer::SnapshotRequest request;
    DiskWait disk{};
  };

  Outbox& outbox_;
  SafetyRule sound_source_;
  std::optional<std::string> unreadable_from_;  // the key of the last chunk that could not be read
  std::deque<Request> requests_;
};

}  // namespace dkv
