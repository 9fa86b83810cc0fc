// Tells a slow connection from a silent one. libzmq reports nothing until a message is complete, so this
// compares samples of the kernel's byte counts. Sample a few times a second while a reply is late.
//
// A *transfer* is traffic that goes on while no newer request is answered: a large message, or a queue of
// them. A fast, busy connection has none, so it does not hide a shard that is down.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace dkv::client {

class TransferMeter {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// Running totals of a connection.
  struct Counts {
    std::uint64_t sent = 0;  // and acknowledged
    std::uint64_t received = 0;
    bool is_congested = false;  // the kernel holds bytes that it cannot send yet
  };

  /// `last_id`: of the newest request that was sent.
  void sample(const Counts& counts, std::uint64_t last_id, Time now) {
    // The kernel of a frozen node also acknowledges requests, but not slowly.
    const std::uint64_t sent = counts.sent - std::exchange(sent_, counts.sent);
    if (counts.is_congested) congested_bytes_ += sent;
    const std::uint64_t bytes = counts.sent + counts.received;
    const std::uint64_t trickled = congested_bytes_ + counts.received;
    const bool is_stale = now - counted_at_ > kWindow;
    const bool has_moved =
        bytes >= bytes_ + kNotableBytes || (trickled >= trickled_ + kTrickleBytes && !is_responsive_);
    if (!has_moved && !is_stale) return;
    bytes_ = bytes;
    trickled_ = trickled;
    counted_id_ = last_id;
    is_responsive_ = false;
    counted_at_ = now;
    if (!has_moved || (is_stale && !backlog_)) return backlog_.reset();
    moved_at_ = now;
    if (!backlog_) backlog_ = Backlog{now, last_id};
    if (now - backlog_->since >= kShortestTransfer) transferred_at_ = now;
  }

  /// `is_last`: no other request awaits an answer.
  void on_answer(std::uint64_t id, bool is_last) {
    is_responsive_ = is_responsive_ || is_last || id > counted_id_;
    if (backlog_ && (is_last || id > backlog_->last_id)) backlog_.reset();
  }

  /// Whether a repeated request would only add to the traffic.
  bool is_moving(Time now) const { return now <= moved_at_ + kWindow || now <= transferred_at_ + kDrainTime; }
  /// When a transfer last made progress. Time::min() if none has.
  Time transferred_at() const { return transferred_at_; }

 private:
  /// Fewer bytes per window count as silence: requests for the topology cause some.
  static constexpr std::uint64_t kNotableBytes = std::uint64_t{16} << 10;
  /// Enough while no new request is answered: several connections may share one thin link.
  static constexpr std::uint64_t kTrickleBytes = 1024;
  static constexpr std::chrono::seconds kWindow{1};
  /// Longer than a round trip with a commit.
  static constexpr std::chrono::milliseconds kShortestTransfer{500};
  /// A tunnel acknowledges bytes that it has not delivered yet, and a large write takes time to commit.
  static constexpr std::chrono::seconds kDrainTime{4};

  struct Backlog {
    Time since;
    std::uint64_t last_id;  // at that time
  };

  std::uint64_t sent_ = 0;
  std::uint64_t congested_bytes_ = 0;
  // At the last count.
  std::uint64_t bytes_ = 0;
  std::uint64_t trickled_ = 0;
  std::uint64_t counted_id_ = 0;
  Time counted_at_{};
  bool is_responsive_ = false;  // a later request has been answered since, or the last one
  Time moved_at_ = Time::min();
  Time transferred_at_ = Time::min();
  std::optional<Backlog> backlog_;
};

}  // namespace dkv::client
