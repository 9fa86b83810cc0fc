#include "gateway/server/http/kv/handlers.hpp"

#include "gateway/common/json/json.hpp"
#include "gateway/common/json/scan_page.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/http/kv/watch.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "gateway/server/http/protocol/websocket.hpp"

namespace dkv::http {

Answer handle_scan(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto options = read_scan(target);
  if (!options) return answer_to(options.error());
  auto session = session_of(request.fields);
  if (!session) return answer_to(session.error());
  options->session = *session;
  options->sender = request.sender;
  options->fails_fast = true;
  const auto page = context.backend.scan(*options);
  if (!page) return answer_to_failed_scan(page.error());
  return with_session(
      json_answer(options->count_only ? count_json(*page)
                                      : page_json(*page, options->keys_only, options->with_sizes)),
      *session);
}

Answer handle_watch(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  auto asked = read_watch(target, request.fields);
  if (!asked) return answer_to(asked.error());
  for (const std::string& prefix : asked->prefixes) {
    if (const auto allowed = context.backend.admit_watch(prefix); !allowed) return answer_to(allowed.error());
  }
  asked->caller = request.caller;
  asked->sender = request.sender;
  Answer answer{200, kStreamType, "", {}};
  if (request.method == "HEAD") return answer;
  answer.watch = std::make_shared<WatchAsked>(std::move(*asked));
  return answer;
}

Answer handle_call_stream(const Context&, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (request.fields.has_body) return answer_to(no_body_expected());
  const auto& upgrade = request.fields.upgrade;
  if (!upgrade.asks_for_websocket || !upgrade.is_in_connection || !upgrade.is_version_13) {
    Answer refusal = error_answer(426, "upgrade_required",
                                  "this path needs a WebSocket of version 13; a proxy must forward the "
                                  "headers Upgrade and Connection, with HTTP/1.1");
    refusal.headers.add("Upgrade", "websocket");
    refusal.headers.add("Sec-WebSocket-Version", "13");
    return refusal;
  }
  const auto accept = websocket_accept(upgrade.key);
  if (!accept) return answer_to(Error{Errc::bad_request, "Sec-WebSocket-Key must be 16 bytes in base64"});
  const Headers headers{{"Connection", "Upgrade"}, {"Upgrade", "websocket"}, {"Sec-WebSocket-Accept", *accept}};
  return {kSwitchingProtocols, "", "", headers};
}

}  // namespace dkv::http
