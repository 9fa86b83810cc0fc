// What one other node understands, and when to greet it. A silent node gets fewer and fewer greetings.
#pragma once

#include <cstdint>

#include "actors/runtime/time.hpp"
#include "messages/peer/peer.hpp"

namespace dkv::runtime {

class Greeting {
 public:
  /// It sent something. True when that came through another connection than before.
  /// What it understands is known only while the process that speaks is the one that has greeted.
  bool heard_through(std::uint64_t connection, std::uint64_t process);
  /// After heard_through().
  void got(const peer::Hello& hello, TimePoint now);

  /// Whether to ask it now.
  bool is_due(TimePoint now) const { return now >= asked_at_ + pause_; }
  void asked(TimePoint now);

  /// For peer::feature_of().
  bool understands(std::uint64_t feature, TimePoint now) const;

 private:
  std::uint64_t connection_ = 0;  // a hash of its routing id
  std::uint64_t speaker_ = 0;     // the process that was heard last
  std::uint64_t greeter_ = 0;     // the process that has greeted last
  std::uint64_t feature_ = 0;
  TimePoint greeted_at_{};
  TimePoint asked_at_{};
  Duration pause_{};
};

}  // namespace dkv::runtime
