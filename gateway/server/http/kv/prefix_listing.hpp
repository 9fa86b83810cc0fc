// The records that one read of a prefix has found. All requests that it answers share its JSON, so thousands
// of them take the time and the memory of one.
#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "gateway/server/http/protocol/answer.hpp"

namespace dkv::http {

/// Thread-safe.
class PrefixListing {
 public:
  /// `items` is the value of a prefix get, and `room` its share of `budget`, which also pays for the JSON.
  PrefixListing(std::string items, std::shared_ptr<const Reservation> room, Gate& budget)
      : items_(std::move(items)), room_(std::move(room)), budget_(budget) {}

  /// Whether answer() would take too long for the event loop.
  bool is_slow_to_answer(bool keys_only) const;
  /// A page with all records, or an error. The first caller renders it, and others wait for that.
  Answer answer(bool keys_only);

 private:
  struct Form {
    std::once_flag once;
    std::atomic<bool> is_rendered = false;
    Answer answer;
  };

  Answer render(bool keys_only) const;

  const std::string items_;
  const std::shared_ptr<const Reservation> room_;
  Gate& budget_;
  std::array<Form, 2> forms_;  // with values, and without
};

}  // namespace dkv::http
