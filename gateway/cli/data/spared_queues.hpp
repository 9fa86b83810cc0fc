// How a command names the job queues that it has spared.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>

#include "gateway/cli/data/printable.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

/// Such as "shop/mail, shop/sms". A long list ends with ", ...".
inline std::string list_queues(const QueueKeys& queues) {
  constexpr std::size_t kMostListed = 10;
  std::string list;
  for (std::size_t i = 0; i < std::min(queues.bases.size(), kMostListed); ++i)
    list += (i == 0 ? "" : ", ") + printable(queue_name_of(queues.bases[i]));
  return queues.bases.size() > kMostListed ? list + ", ..." : list;
}

}  // namespace dkv::cli
