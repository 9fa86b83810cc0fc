#include "messages/admin/slow.hpp"

#include <algorithm>
#include <numeric>

#include "messages/codec/fields.hpp"

namespace dkv {

namespace {
constexpr std::size_t kMaxSlowReportTokens = std::size_t{1} << 16;
constexpr std::array<std::string_view, kStages> kStageNames{
    "queue", "disk_read", "lock",     "migration", "session",   "transaction",
    "sync",  "replica",   "throttle", "lease",     "forwarded", "timeout"};
}  // namespace

void list_fields(auto& io, Is<SlowCopy> auto& m) { io(wire_name(m.shard), wire_name(m.replica), m.takes_ms); }

void list_fields(auto& io, Is<SlowRequest> auto& m) {
  io.array(15);
  io.elements(m.time_ms, wire_name(m.api), wire_name(m.operation), m.operations, wire_name(m.outcome),
              wire_name(m.shard), at_most(m.key, kMaxKeyBytes), wire_name(m.user), wire_name(m.client),
              m.request_bytes, m.reply_bytes, m.is_slow, m.is_large, wire_name(m.replica));
  io.array(kStages);
  for (auto& spent : m.stages_us) io.elements(spent);
}

void list_fields(auto& io, Is<SlowReport> auto& m) {
  io(m.threshold_ms, m.large_bytes, m.omitted, at_most(m.copies, kAnyCount), at_most(m.requests, kAnyCount));
}

std::string_view name_of(Stage stage) { return kStageNames.at(static_cast<std::size_t>(stage)); }

std::uint64_t SlowRequest::duration_us() const {
  return std::accumulate(stages_us.begin(), stages_us.end(), std::uint64_t{0});
}

std::string encode(const SlowReport& report) { return encode_fields(report); }

Result<SlowReport> decode_slow_report(std::string_view bytes) {
  return decode_fields<SlowReport>(bytes, kMaxSlowReportTokens,
                                   {Errc::internal, "the node's report of slow requests is malformed"});
}

std::string format_milliseconds(std::uint64_t us) {
  const std::string tenths = us < 10'000 ? "." + std::to_string(us / 100 % 10) : "";
  return std::to_string(us / 1000) + tenths + " ms";
}

std::string describe_stages(const SlowRequest& request) {
  std::array<std::size_t, kStages> order{};
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::stable_sort(order, std::greater(), [&](std::size_t at) { return request.stages_us.at(at); });
  std::string text;
  for (const std::size_t at : order) {
    const std::uint64_t spent = request.stages_us.at(at);
    if (spent == 0 || spent < request.duration_us() / 20) break;
    const auto stage = static_cast<Stage>(at);
    text.append(text.empty() ? "" : ", ").append(name_of(stage)).append(" ");
    if (stage == Stage::replica && !request.replica.empty()) text.append(request.replica).append(" ");
    text.append(format_milliseconds(spent));
  }
  return text;
}

}  // namespace dkv
