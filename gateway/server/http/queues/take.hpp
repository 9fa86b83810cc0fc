// A request for a job, while the event loop's QueueTakes has it.
#pragma once

#include <optional>

#include "gateway/common/queue/taker_group.hpp"

namespace dkv::http {

struct Take {
  jobs::Queue queue;
  jobs::Taker taker;                                   // until QueueTakes has it
  bool has_count = false;                              // it is answered with JSON
  bool is_raw = false;                                 // the jobs follow that JSON
  bool has_receipts = false;                           // so it does not wait
  bool only_finishes = false;                          // its client had closed before it began
  std::optional<jobs::TakerGroup::Outcome> outcome{};  // its reply is on its way
};

}  // namespace dkv::http
