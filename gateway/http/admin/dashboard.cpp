#include "gateway/http/admin/dashboard.hpp"

#include <algorithm>

#include "gateway/http/json.hpp"
#include "gateway/ui/files.hpp"
#include "messages/top.hpp"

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
  return report ? json_answer(std::move(*report)) : answer_to(report.error());
}

Answer handle_slow_requests(const Context& context, const Request&, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  auto requests = context.backend.slow_requests();
  return requests ? json_answer(std::move(*requests)) : answer_to(requests.error());
}

Answer handle_top(const Context& context, const Request&, const Target& target) {
  Parameters parameters;
  if (const auto added = parameters.add(target.query, {"limit"}); !added) return answer_to(added.error());
  const std::string* given = parameters.find("limit");
  const auto limit =
      given != nullptr ? static_cast<std::size_t>(parse_counter(*given).value_or(0)) : kDefaultTopRows;
  if (limit == 0 || limit > kMaxTopRows) {
    return answer_to(
        Error{Errc::bad_request, "the parameter 'limit' must be from 1 to " + std::to_string(kMaxTopRows)});
  }
  auto top = context.backend.top(limit);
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
  rpc::Request command;
  command.type = rpc::Type::control;
  command.control = std::make_shared<const rpc::Control>(
      rpc::Control{rpc::ControlAction::hand_over, *context.name, to != nullptr ? *to : "", {}, 0});
  const auto reply = context.backend.call(std::move(command), context.options.call_timeout, Scope::cluster);
  if (const auto* done = std::get_if<rpc::ControlReply>(&reply.body)) return plain(200, done->text + "\n");
  const auto* error = std::get_if<Error>(&reply.body);
  return answer_to(error != nullptr ? *error : Error{Errc::internal, "unexpected reply from the primary"});
}

Answer handle_whoami(const Context&, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  return json_answer(user_json(request.caller ? *request.caller : User{"", UserRole::admin}));
}

}  // namespace dkv::http
