// The streams of one event loop (GET /v1/stream). It starts their calls, and writes the replies.
//
// A call that runs is a Held without a connection. So CallQueue gathers, forwards, repeats and times it out
// as it does a request. Only finish() removes the Held of a call, and only end_turn() closes a connection.
#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "gateway/server/http/server/call_queue.hpp"
#include "gateway/server/http/server/call_stream/call_stream.hpp"
#include "gateway/server/http/server/call_stream/lanes.hpp"
#include "gateway/server/http/server/call_stream/unfinished_messages.hpp"

namespace dkv::http {

class CallStreams {
 public:
  struct Options {
    std::size_t loop = 0;
    std::size_t loops = 1;
    std::chrono::milliseconds queue_timeout{};  // see HttpServerOptions
  };

  /// The references must outlive it.
  CallStreams(ConnectionTable& connections, CallQueue& calls, Shared& shared, Backend& backend,
              ShardNames& names, Slice& slice, const Options& options);

  // For the Held of a connection:
  /// It has sent its 101.
  void open(Held& held);
  void on_events(CallStream& stream, bool has_input, bool has_ended);
  /// Its input has waited through a stall. Reads the cancels before any reply can lead to another attempt.
  void catch_up(CallStream& stream);
  /// Its turn has come, or its deadline has passed.
  void serve(CallStream& stream, bool timed_out);
  /// The loop is about to close the connection. If the stream has no open calls, it sends a close frame.
  void release(CallStream& stream);

  // For the Held of a call:
  /// It has got the share of Shared::running that it has waited for.
  void take_turn(StreamCall& call, Reservation share);
  /// Sends the reply of its exchange. Without one, it has not run, and is refused.
  void finish(StreamCall& call);

  /// Abandons the calls whose deadline has passed. Call it before replies are taken.
  void check_deadlines() {
    if (slice_.now() >= next_deadline_) abandon_late_calls();
  }
  /// Starts the calls that have waited, and sends the replies. It may close connections.
  void end_turn() {
    if (lanes_.has_waiting()) release_waiting();
    if (!touched_.empty()) flush_touched();
  }
  Clock::time_point wake_at() const { return touched_.empty() ? next_deadline_ : Clock::time_point(); }
  /// Unread replies have no spool. So if another sender has long waited for their budget, the largest holder
  /// loses a stream, as it would lose a download (pressure.hpp).
  void relieve_pressure();
  /// Every stream refuses new calls, and closes after its last reply. Requires Shared::stopping.
  void begin_stop();

 private:
  void read(CallStream& stream);
  void start_calls(CallStream& stream);
  Result<void> start_call(CallStream& stream, const Caller& caller, std::size_t bytes);
  void run(StreamCall& call);
  void refuse(CallStream& stream, std::uint64_t id, Error error);
  Error why_not_run(const StreamCall& call) const;
  void recycle(StreamCall& call);

  void abandon(StreamCall& call);
  void abandon_all(const CallStream& stream);
  void abandon_late_calls();
  void release_waiting();
  void touch(CallStream& stream);
  void flush_touched();
  void flush(CallStream& stream);
  void detach(CallStream& stream);

  void count_unfinished(CallStream& stream);
  void end_unfinished(CallStream& stream);

  ConnectionTable& connections_;
  CallQueue& calls_;
  Shared& shared_;
  Backend& backend_;
  TrafficSampler* const sampler_ = backend_.sampler();
  ShardNames& names_;
  Slice& slice_;
  const Options options_;
  Lanes lanes_;
  std::unordered_map<const CallStream*, std::unique_ptr<CallStream>> streams_;
  std::vector<CallStream*> touched_;
  UnfinishedMessages unfinished_;  // those of which more than kUncountedBytes have arrived
  std::vector<std::unique_ptr<StreamCall>> spare_calls_;
  stream::Call given_;                                          // the last that was decoded
  Clock::time_point next_deadline_ = Clock::time_point::max();  // no open call has an earlier one
};

}  // namespace dkv::http
