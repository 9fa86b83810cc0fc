#include "gateway/server/http/admin/dashboard.hpp"

#include <algorithm>

#include "gateway/common/json/cluster_json.hpp"
#include "gateway/server/http/admin/ask_node.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/server/ui/files.hpp"
#include "messages/admin/top.hpp"

namespace dkv::http {

namespace {

/// Only the page's own files run, and no string can become markup. Stored values are served from the same
/// origin, so the page must never load one as a script.
constexpr const char* kDashboardPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

}  // namespace

Answer handle_dashboard_file(const Context&, const Request& request, const Target& target) {
  const std::string_view name = target.path.substr(kDashboardPrefix.size());
  const auto files = ui::files();
  const auto file = std::ranges::find(files, name.empty() ? "index.html" : name, &ui::File::name);
  if (file == files.end()) return error_answer(404, "unknown_path", "the dashboard has no such file");
  Answer answer{304,
                "",
                "",
                {{"ETag", file->etag},
                 {"Content-Security-Policy", kDashboardPolicy},
                 {"X-Content-Type-Options", "nosniff"}}};
  if (request.fields.if_none_match.value_or("").find(file->etag) != std::string_view::npos) return answer;
  answer.status = 200;
  answer.content_type = file->content_type;
  answer.body = file->bytes;
  return answer;
}

Answer handle_dashboard_redirect(const Context&, const Request&, const Target&) {
  return {307, "", "", {{"Location", "ui/"}}};  // relative, to keep a proxy's path prefix
}

Answer handle_cluster_report(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  auto report = context.backend.cluster_report();
  return report ? json_answer(std::move(report->json)) : answer_to(report.error());
}

Answer handle_slow_requests(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  auto requests = context.backend.slow_requests();
  return requests ? json_answer(std::move(*requests)) : answer_to(requests.error());
}

Answer handle_top(const Context& context, const Request&, const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"limit"}); !added) return answer_to(added.error());
  const auto limit = read_whole_number(parameters, "limit", kMaxTopRows, kDefaultTopRows);
  if (!limit) return answer_to(limit.error());
  auto top = context.backend.top(*limit);
  return top ? json_answer(std::move(*top)) : answer_to(top.error());
}

Answer handle_failover(const Context& context, const Request& request, const Target& target) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"to"}); !added) return answer_to(added.error());
  const std::string* to = parameters.find("to");
  if (to != nullptr && to->empty())
    return answer_to(Error{Errc::bad_request, "the parameter 'to' is empty: name a replica, or omit it"});
  if (!context.name) return answer_to(context.name.error());
  const auto done =
      send_command(context, {rpc::ControlAction::hand_over, *context.name, to != nullptr ? *to : "", {}, 0},
                   Scope::cluster);
  return done ? plain(200, done->text + "\n") : answer_to(done.error());
}

Answer handle_whoami(const Context&, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  return json_answer(user_json(request.caller ? *request.caller : User{"", UserRole::admin}));
}

}  // namespace dkv::http
