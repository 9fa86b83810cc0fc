#include "gateway/http/server/exchange.hpp"

namespace dkv::http {

Responder::Outcome Exchange::answer_other(const Request& request, std::string_view connection,
                                          std::string& output) {
  Outcome outcome;
  Answer answer;
  try {
    answer = within_limits(api_.answer(request), request.method == "HEAD", outcome.share);
  } catch (const std::exception&) {
    answer = failed_inside();
  }
  if (answer.watch && shared_.streams >= max_streams_) {
    answer = answer_to(Error{Errc::overloaded, "too many watch here: wait, then retry, or ask another node"});
  }
  if (answer.watch) {
    outcome.watch = std::move(answer.watch);
    output += stream_head(date_.now(), answer.headers);  // httplib knows no endless answer
    return outcome;
  }
  // The server may have begun to stop while the backend was at work.
  if (shared_.stopping) connection = "close";
  writer_.append(std::move(answer), request.method == "HEAD", connection, date_.now(), output);
  return outcome;
}

}  // namespace dkv::http
