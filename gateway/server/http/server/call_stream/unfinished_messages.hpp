// The memory and the deadlines of one event loop's large messages that have arrived only in part.
//
// Such a message has as much time as an HTTP body. It cannot wait for its share of the budget, because
// cancels may follow it. So the oldest give way, which are those that have stalled.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "gateway/server/http/server/call_stream/call_stream.hpp"

namespace dkv::http {

class UnfinishedMessages {
 public:
  /// `shared` must outlive it. `loops`: the number of event loops, which divide the budget.
  UnfinishedMessages(Shared& shared, std::size_t loops) : shared_(shared), loops_(loops) {}

  bool empty() const { return messages_.empty(); }
  /// Counts what has arrived of the stream's present message, and returns when the rest is due.
  Clock::time_point count(CallStream& stream, Clock::time_point now);
  /// Does nothing if the stream has no counted message.
  void forget(CallStream& stream);
  /// The stream whose message must be dropped to keep the budget, or null. The last message never is.
  CallStream* next_to_drop() const;

 private:
  struct Message {
    std::uint64_t number = 0;  // see CallReader::messages()
    Clock::time_point deadline;
    Reservation memory;
  };

  Shared& shared_;
  const std::size_t loops_;
  std::unordered_map<CallStream*, Message> messages_;
  std::uint64_t memory_bytes_ = 0;  // their sum
};

}  // namespace dkv::http
