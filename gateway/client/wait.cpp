// The waiting reads of Client.
#include <thread>

#include "gateway/client/client.hpp"
#include "gateway/client/requests/dispatcher.hpp"
#include "gateway/client/watches/waiting_node.hpp"

namespace dkv {

namespace {

/// While no node serves the wait, the prefix is read this often.
constexpr std::chrono::milliseconds kPrefixPollPause{1000};

Result<PrefixResult> read_whole_prefix(Client& client, std::string_view prefix) {
  const Operation get{.code = OpCode::get, .key = prefix, .value = {}, .is_prefix = true};
  const OperationResult result = std::move(client.execute_atomically({&get, 1}).front());
  if (result.code != Errc::ok) return Error{result.code, result.message};
  auto items = rpc::decode_items(result.value);
  if (!items) return Error{Errc::internal, items.error().message};
  return PrefixResult{std::move(*items), result.version};
}

}  // namespace

Result<RecordResult> Client::wait(std::string_view key, Position version, std::chrono::milliseconds timeout) {
  CallOptions options;
  options.wait = timeout;
  options.known = version;
  return get_record(key, std::move(options));
}

/// A read by rpc stands in when one node after another fails, and reports the cause if that lasts.
Result<PrefixResult> Client::wait_prefix(std::string_view prefix, Position etag,
                                         std::chrono::milliseconds timeout) {
  const client::Time until = client::Clock::now() + std::clamp(timeout, {}, client::kLongestTimeout);
  auto known = topology();
  while (!known && known.error().code == Errc::unavailable && client::Clock::now() < until &&
         !dispatcher().first_contact().gives_up()) {
    dispatcher().first_contact().report(known.error());
    std::this_thread::sleep_until(std::min(until, client::Clock::now() + kPrefixPollPause));
    known = topology();
  }
  if (!known) return known.error();
  const ClientOptions& options = dispatcher().options();
  client::WaitingNode node(*known, client::CredentialsSource(options.credentials, options.allow_open),
                           prefix);
  bool has_failed = false;
  for (client::Time now = client::Clock::now(); now < until; now = client::Clock::now()) {
    auto changed = node.ask(etag, std::chrono::ceil<std::chrono::milliseconds>(until - now));
    if (changed && *changed) return std::move(**changed);
    if (changed) {
      has_failed = has_failed && !node.has_answered();
      continue;
    }
    if (std::exchange(has_failed, true)) {
      auto state = read_whole_prefix(*this, prefix);
      if (state ? state->etag != etag : state.error().code != Errc::unavailable) return state;
      std::this_thread::sleep_until(std::min(until, client::Clock::now() + kPrefixPollPause));
    }
    node.move_on(dispatcher().topology());
  }
  if (node.has_answered()) {
    if (auto state = node.ask(std::nullopt, {}); state && *state) return std::move(**state);
  }
  return read_whole_prefix(*this, prefix);
}

}  // namespace dkv
