// A thread's inbox: what other threads have for the actors of this one, in the order in which it came.
//
// Posting never waits or fails, because no actor may wait for another. The actors' protocols bound what they
// send each other. For calls and for messages between nodes, the poster asks has_room() first.
// Whoever posts makes a system call only when the thread waits: under load hardly ever.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/message.hpp"

namespace dkv::runtime {

class Inbox {
 public:
  using Order = std::function<void()>;

  /// A message counts as so many bytes, plus those of a received frame.
  static constexpr std::size_t kMessageBytes = 256;
  /// Room for a call from each HTTP connection.
  static constexpr std::size_t kMinBytes = 16'384 * kMessageBytes;

  /// Throws std::system_error if there is no descriptor left.
  explicit Inbox(std::size_t max_bytes = kMinBytes);

  // From any thread:
  /// Calls and frames with events may fill `max_bytes`. As much again is kept for leases and other messages.
  bool has_room(const Message& message) const;
  void post(Envelope&& envelope);
  /// Takes all of them. None may be a frame.
  void post(std::vector<Envelope>& envelopes);
  /// What the thread itself is to do.
  void post(Order order);

  // From its own:
  /// Adds what has come to `arrived`, and returns the orders.
  std::vector<Order> take(std::vector<Envelope>& arrived);
  /// False: there is something. Otherwise the descriptor is readable as soon as there is, until awake().
  bool rings();
  void awake();
  int descriptor() const { return bell_.get(); }
  void hush() const;

 private:
  template <class Append>
  void add(std::size_t bytes, const Append& append);

  const Descriptor bell_;
  const std::size_t max_bytes_;
  std::mutex mutex_;
  std::vector<Envelope> waiting_;
  std::atomic<std::size_t> bytes_ = 0;  // of waiting_; changed under the mutex
  std::vector<Order> orders_;
  bool is_asleep_ = false;  // or about to be
};

}  // namespace dkv::runtime
