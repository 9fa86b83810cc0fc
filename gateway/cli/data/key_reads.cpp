#include "gateway/cli/data/key_reads.hpp"

#include <algorithm>
#include <vector>

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/wait.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

/// The first read of a key returns only the size of a larger value. A round then asks for no more than it
/// may hold, so no value is fetched twice.
constexpr std::uint32_t kFirstReadBytes = kMaxValueBytes / kMaxScanItems;

struct UnreadKey {
  std::size_t index = 0;
  std::uint32_t limit_bytes = UINT32_MAX;
  std::uint32_t known_bytes = 0;
};

/// Takes the first keys whose known values fit into one round.
std::vector<UnreadKey> next_round(std::vector<UnreadKey>& unread) {
  std::size_t bytes = 0;
  const auto end = std::ranges::find_if(
      unread, [&](const UnreadKey& key) { return (bytes += key.known_bytes) > kMaxValueBytes; });
  std::vector<UnreadKey> round(unread.begin(), end);
  unread.erase(unread.begin(), end);
  return round;
}

std::vector<OperationResult> read_round(Client& client, std::span<const std::string_view> keys,
                                        const std::vector<UnreadKey>& round) {
  std::vector<Operation> gets(round.size());
  for (std::size_t i = 0; i < round.size(); ++i) {
    gets[i].key = keys[round[i].index];
    gets[i].tells_type = true;
    gets[i].max_value_bytes = round[i].limit_bytes;
  }
  CallOptions call;
  call.most_value_bytes = kMaxValueBytes;  // the other keys are read in the next round
  return client.execute(gets, call);
}

}  // namespace

Result<void> read_keys(Client& client, std::span<const std::string_view> keys,
                       std::chrono::milliseconds patience, const TakeKeyRead& take,
                       const NeedsValue& needs_value) {
  std::vector<UnreadKey> unread(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i)
    unread[i] = {i, needs_value ? std::uint32_t{kMaxKeyBytes} : kFirstReadBytes};
  for (Wait wait(Wait::kSilent, patience); !unread.empty();) {
    const std::vector<UnreadKey> round = next_round(unread);
    auto results = read_round(client, keys, round);
    if (std::ranges::any_of(results, is_answer, &OperationResult::code)) wait.restart();
    const bool has_time = wait.has_time();
    std::size_t failures = 0;
    for (std::size_t i = 0; i < round.size(); ++i) {
      const UnreadKey& key = round[i];
      OperationResult& found = results[i];
      if (found.omitted_bytes != 0 && (!needs_value || needs_value(key.index, found))) {
        unread.push_back({.index = key.index, .known_bytes = found.omitted_bytes});
      } else if ((found.code == Errc::too_large || passes_with_time(found.code)) && has_time) {
        unread.push_back(key);
        ++failures;
      } else if (auto taken = take(key.index, found); !taken) {
        return taken;
      }
    }
    if (failures == round.size()) wait.pause(std::chrono::milliseconds(100));
  }
  return {};
}

Error key_read_error(std::string_view key, const OperationResult& result) {
  return {result.code, "cannot read " + printable(key) + ": " + result.message};
}

}  // namespace dkv::cli
