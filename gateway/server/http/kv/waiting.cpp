#include "gateway/server/http/kv/waiting.hpp"

#include <algorithm>
#include <atomic>
#include <random>

#include "gateway/text/operation_text.hpp"
#include "messages/text/duration_text.hpp"

namespace dkv::http {

namespace {

/// In milliseconds; 0 if it is absent.
Result<std::uint64_t> read_wait_time(const Parameters& parameters, const std::string& name) {
  const std::string* text = parameters.find(name);
  if (text == nullptr) return 0;
  const auto time = parse_duration(*text);
  if (time && *time <= std::chrono::milliseconds(rpc::kMaxWaitMs))
    return static_cast<std::uint64_t>(time->count());
  return Error{Errc::bad_request, "the parameter '" + name +
                                      "' must be a duration with ms, s, m or h, such as 30s, of at most 1h"};
}

}  // namespace

bool Waiting::is_unchanged(Position present) const {
  if (!known) return present == Position{};
  return known->any ? present != Position{} : known->has(present);
}

std::shared_ptr<const rpc::Wait> Waiting::for_primary() const {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
  const auto left_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(left.count(), 0));
  return std::make_shared<const rpc::Wait>(
      rpc::Wait{.wait_ms = waited_ms + left_ms, .waited_ms = waited_ms, .known = seen});
}

Result<std::shared_ptr<Waiting>> read_waiting(const Parameters& parameters, const Request& request) {
  if (parameters.find("wait") == nullptr && parameters.find("waited") == nullptr)
    return std::shared_ptr<Waiting>();
  const auto wait_ms = read_wait_time(parameters, "wait");
  if (!wait_ms) return wait_ms.error();
  const auto waited_ms = read_wait_time(parameters, "waited");
  if (!waited_ms) return waited_ms.error();
  if (*waited_ms > *wait_ms) return Error{Errc::bad_request, "'waited' must not exceed 'wait'"};
  if (request.fields.if_match) return Error{Errc::bad_request, "'wait' cannot be combined with If-Match"};
  const auto read = parse_read_mode(parameters.find("read"));
  if (!read) return read.error();
  if (*read == ReadMode::replica)
    return Error{Errc::bad_request, "'wait' cannot be combined with read=replica"};
  const auto until = std::chrono::steady_clock::now() + std::chrono::milliseconds(*wait_ms - *waited_ms);
  auto waiting = std::make_shared<Waiting>(Waiting{until, request.caller, *waited_ms});
  if (!request.fields.if_none_match) return waiting;
  auto tags = read_condition(request.fields);
  if (!tags) return tags.error();
  waiting->known = std::move(tags->known);
  // Unless there is one tag, the first attempt only finds the version: no record has this one.
  const std::vector<Position>& versions = waiting->known->versions;
  waiting->seen = versions.size() == 1 ? versions.front() : Position{Epoch{UINT64_MAX}, {}};
  return waiting;
}

bool is_prefix_wait(const Request& request, const Target& target) {
  if (target.path != "/v1/kv" || request.method == "DELETE") return false;
  return has_parameter(target.query, "wait");
}

OnceId new_once_id() {
  static const std::uint64_t client_id = [] {
    std::random_device random;
    return (std::uint64_t{random()} << 32 | random()) | 1;
  }();
  static std::atomic<std::uint64_t> last_number = 0;
  return {client_id, ++last_number};
}

}  // namespace dkv::http
