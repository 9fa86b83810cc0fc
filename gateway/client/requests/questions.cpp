#include "gateway/client/requests/questions.hpp"

#include <algorithm>
#include <utility>

#include "messages/release_number.hpp"

namespace dkv::client {

namespace {
// How often ask_each() looks for lost connections.
constexpr std::chrono::milliseconds kConnectionCheck{100};
// Traffic that begins just before the deadline needs this long to count as a transfer.
constexpr std::chrono::seconds kTransferGrace{1};
}  // namespace

std::vector<Result<rpc::Reply>> Questions::ask_each(std::span<Question> questions, const Patience& patience,
                                                    const std::function<void(Time)>& turn) {
  asked_.clear();
  for (Question& question : questions) send(asked_.emplace_back(Asked{std::move(question)}));
  LoginGrace grace;
  for (Time deadline = patience.deadline; is_waiting();) {
    const Time check_at = std::min(deadline, Clock::now() + kConnectionCheck);
    while (is_waiting() && Clock::now() < check_at) turn(check_at);
    const Time now = Clock::now();
    deadline = deadline_of(patience, now);
    for (Asked& asked : asked_) {
      if (!asked.answer &&
          (check_at >= deadline || transport_.delivery_of(asked.peer, asked.id()) == Delivery::lost))
        give_up(asked);
      const auto& answer = asked.answer;
      const bool is_refused = answer && !*answer && answer->error().code == Errc::unauthenticated;
      if (is_refused && now < deadline && !asked.is_scan() && !grace.is_over(now)) send(asked);
    }
  }
  std::vector<Result<rpc::Reply>> answers;
  for (Asked& asked : std::exchange(asked_, {})) {
    questions[answers.size()] = std::move(asked.question);
    answers.push_back(std::move(*asked.answer));
  }
  return answers;
}

Time Questions::deadline_of(const Patience& patience, Time now) {
  Time deadline = patience.deadline;
  for (const Asked& asked : asked_) {
    if (asked.answer || patience.silence == Clock::duration{}) continue;
    const TransferMeter& meter = transport_.measure(asked.peer);
    const Time silent_at = std::max(patience.deadline, meter.transferred_at() + patience.silence);
    deadline = std::max(deadline, meter.is_moving(now) ? silent_at + kTransferGrace : silent_at);
  }
  return std::min(deadline, patience.limit);
}

bool Questions::Asked::has_sent(std::uint64_t request_id) const {
  return id() == request_id ||
         std::ranges::count(question.unanswered, request_id, &rpc::Request::request_id) > 0;
}

bool Questions::is_waiting() const {
  return std::any_of(asked_.begin(), asked_.end(), [](const Asked& asked) { return !asked.answer; });
}

std::vector<Peer> Questions::awaited() const {
  std::vector<Peer> peers;
  for (const Asked& asked : asked_) {
    const bool is_working =
        asked.question.request.type == rpc::Type::control && !transport_.has_unsent(asked.peer);
    if (!asked.answer && !is_working && std::ranges::count(peers, asked.peer) == 0)
      peers.push_back(asked.peer);
  }
  return peers;
}

void Questions::send(Asked& asked) {
  const auto peer = transport_.peer(asked.question.endpoint);
  asked.question.request.request_id = cluster_.next_request_id();
  if (peer && cluster_.send(*peer, asked.question.request)) {
    asked.peer = *peer;
    asked.answer.reset();
  } else {
    asked.answer = Error{Errc::unavailable, peer ? cluster_.problem() : peer.error().message};
  }
}

void Questions::give_up(Asked& asked) {
  const Errc if_sent =
      asked.question.request.type == rpc::Type::control ? Errc::unknown_outcome : Errc::unavailable;
  transport_.note_silence(asked.peer);
  if (transport_.withdraw(asked.peer, asked.id())) {
    asked.answer = cluster_.obstacle(asked.peer);
  } else {
    asked.answer = Error{if_sent, "no answer from " + transport_.endpoint(asked.peer)};
    asked.question.unanswered.push_back(asked.question.request);
  }
}

void Questions::on_reply(Peer peer, std::uint64_t id, Result<rpc::Reply> reply) {
  const auto asked = std::ranges::find_if(asked_, [id](const Asked& one) { return one.has_sent(id); });
  if (asked == asked_.end() || !asked->awaits(peer)) return;
  if (!reply && reply.error().code != Errc::wrong_version) return;
  const Error* error = reply ? std::get_if<Error>(&reply->body) : &reply.error();
  if (id != asked->id() && error != nullptr) return;
  // A supported release never refuses these as invalid.
  const rpc::Type type = asked->question.request.type;
  if (error != nullptr && error->code == Errc::bad_request &&
      (type == rpc::Type::status || type == rpc::Type::topology)) {
    asked->answer = Error{Errc::bad_request, asked->question.endpoint + " runs a release before " +
                                                 to_string(kOldestSupportedRelease) + "; upgrade it"};
    return;
  }
  asked->answer = error != nullptr ? cluster_.on_error(peer, *error) : std::move(reply);
}

void Questions::on_refused_handshake(Peer peer) {
  for (Asked& asked : asked_) {
    if (!asked.awaits(peer) || !transport_.withdraw(peer, asked.id())) continue;
    asked.answer = cluster_.obstacle(peer);
    cluster_.set_problem(asked.answer->error().message);
  }
}

void Questions::on_unreachable(Peer peer) {
  for (Asked& asked : asked_) {
    if (asked.awaits(peer) && asked.is_scan()) give_up(asked);
  }
}

}  // namespace dkv::client
