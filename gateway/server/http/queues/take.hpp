// A request for a job, while the event loop's QueueTakes has it.
#pragma once

#include <optional>

#include "gateway/common/queue/taker_group.hpp"

namespace dkv::http {

struct Take {
  jobs::Queue queue;
  jobs::Taker taker;
  std::optional<jobs::TakerGroup::Outcome> outcome{};  // its reply is on its way
};

}  // namespace dkv::http
