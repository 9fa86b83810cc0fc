// The waiting reads of Client.
#include "gateway/client/client.hpp"
#include "gateway/client/dispatcher.hpp"
#include "gateway/client/watch.hpp"

namespace dkv {

namespace {

/// While no node serves the watch, the prefix is read this often.
constexpr std::chrono::milliseconds kPrefixPollPause{1000};

Result<PrefixResult> read_whole_prefix(Client& client, std::string_view prefix) {
  const Operation get{.code = OpCode::get, .key = prefix, .value = {}, .is_prefix = true};
  const OperationResult result = std::move(client.execute_atomically({&get, 1}).front());
  if (result.code != Errc::ok) return Error{result.code, result.message};
  auto items = rpc::decode_items(result.value);
  if (!items) return Error{Errc::internal, items.error().message};
  return PrefixResult{std::move(*items), result.version};
}

/// Returns once the prefix may have changed, or at `until`.
Result<void> await_event(Watch& watch, client::Time until) {
  for (client::Time now = client::Clock::now(); now < until; now = client::Clock::now()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - now);
    const auto event = watch.next(std::min(left, kPrefixPollPause));
    if (!event && event.error().code != Errc::unavailable) return event.error();
    if (event || watch.disconnected_for().count() > 0) break;
  }
  return {};
}

}  // namespace

Result<RecordResult> Client::wait(std::string_view key, Position version, std::chrono::milliseconds timeout) {
  CallOptions options;
  options.wait = timeout;
  options.known = version;
  return get_record(key, std::move(options));
}

Result<PrefixResult> Client::wait_prefix(std::string_view prefix, Position etag,
                                         std::chrono::milliseconds timeout) {
  const client::Time until = client::Clock::now() + std::clamp(timeout, {}, client::kLongestTimeout);
  const auto known = topology();
  if (!known) return known.error();
  WatchOptions options;
  for (const NodeInfo& node : (*known)->nodes) options.nodes.push_back(node.http);
  options.prefix = prefix;
  options.keys_only = true;
  options.topology = *known;
  options.credentials = dispatcher_->options().credentials;
  options.allow_open = dispatcher_->options().allow_open;
  // Its first event is `open`, so the read after that misses nothing.
  Watch watch(std::move(options));
  for (;;) {
    auto state = read_whole_prefix(*this, prefix);
    const bool is_final = state ? state->etag != etag : state.error().code != Errc::unavailable;
    if (is_final || client::Clock::now() >= until) return state;
    if (const auto woken = state ? await_event(watch, until) : Result<void>(); !woken) return woken.error();
  }
}

}  // namespace dkv
