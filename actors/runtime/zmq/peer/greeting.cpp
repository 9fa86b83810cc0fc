#include "actors/runtime/zmq/peer/greeting.hpp"

#include <algorithm>

namespace dkv::runtime {

namespace {

constexpr Duration kShortestPause = 250ms;
constexpr Duration kLongestGreetingPause = 10min;
/// A node that has greeted is asked again after this, and counts as unknown when it has not answered for the
/// other: it may have been replaced by an older one that has nothing to say to this node.
constexpr Duration kPauseWhenKnown = 30s;
constexpr Duration kKnownFor = 2min;

}  // namespace

bool Greeting::heard_through(std::uint64_t connection, std::uint64_t process) {
  if (connection == connection_) return false;
  connection_ = connection;
  speaker_ = process;
  pause_ = std::min(pause_, kShortestPause);
  return true;
}

void Greeting::got(const peer::Hello& hello, TimePoint now) {
  greeter_ = speaker_;
  feature_ = hello.feature;
  greeted_at_ = now;
  asked_at_ = now;
  pause_ = kPauseWhenKnown;
}

void Greeting::asked(TimePoint now) {
  asked_at_ = now;
  pause_ = std::clamp(2 * pause_, kShortestPause, kLongestGreetingPause);
}

bool Greeting::understands(std::uint64_t feature, TimePoint now) const {
  return feature == 0 || (speaker_ == greeter_ && feature <= feature_ && now < greeted_at_ + kKnownFor);
}

}  // namespace dkv::runtime
