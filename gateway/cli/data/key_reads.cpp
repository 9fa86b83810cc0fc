#include "gateway/cli/data/key_reads.hpp"

#include <algorithm>
#include <numeric>
#include <thread>
#include <vector>

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

Result<void> read_keys(Client& client, std::span<const std::string_view> keys,
                       std::chrono::milliseconds patience, const TakeKeyRead& take) {
  CallOptions call;
  call.most_value_bytes = kMaxValueBytes;  // the other keys are read in the next round
  std::vector<std::size_t> unread(keys.size());
  std::iota(unread.begin(), unread.end(), 0);
  for (auto until = std::chrono::steady_clock::now() + patience; !unread.empty();) {
    std::vector<Operation> gets(unread.size());
    for (std::size_t i = 0; i < unread.size(); ++i) {
      gets[i].key = keys[unread[i]];
      gets[i].tells_type = true;
    }
    auto results = client.execute(gets, call);
    const auto now = std::chrono::steady_clock::now();
    const bool has_progress =
        std::ranges::any_of(results, [](const OperationResult& result) { return is_answer(result.code); });
    if (has_progress) until = now + patience;
    std::vector<std::size_t> again;
    for (std::size_t i = 0; i < unread.size(); ++i) {
      if ((results[i].code == Errc::too_large || passes_with_time(results[i].code)) && now < until) {
        again.push_back(unread[i]);
      } else if (auto taken = take(unread[i], results[i]); !taken) {
        return taken;
      }
    }
    if (again.size() == unread.size()) std::this_thread::sleep_for(std::chrono::milliseconds(100));
    unread = std::move(again);
  }
  return {};
}

Error key_read_error(std::string_view key, const OperationResult& result) {
  return {result.code, "cannot read " + printable(key) + ": " + result.message};
}

}  // namespace dkv::cli
