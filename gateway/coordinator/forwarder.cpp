#include "gateway/coordinator/forwarder.hpp"

namespace dkv {

namespace {
/// What comes while answers are awaited may wait so long; answers come much more often under load.
constexpr std::chrono::milliseconds kStep{1};
/// Beyond it they are refused: clients that do not mind redirects are served better.
constexpr std::size_t kMostUnsent = 10'000;

rpc::Reply refused(std::uint64_t request_id) {
  return {request_id,
          Error{Errc::overloaded, "too many requests to other nodes are in progress; retry later"}};
}
}  // namespace

Forwarder::Forwarder(ClientOptions options, TakeReplies take_replies)
    : options_(std::move(options)), take_replies_(std::move(take_replies)) {}

Forwarder::~Forwarder() { stop(); }

void Forwarder::pass_on(std::vector<rpc::Request> requests) {
  std::vector<rpc::Reply> refusals;
  {
    const std::lock_guard lock(mutex_);
    for (rpc::Request& request : requests) {
      if (stopped_ || waiting_.size() >= kMostUnsent) {
        refusals.push_back(refused(request.request_id));
      } else {
        waiting_.push_back(std::move(request));
      }
    }
    if (!stopped_ && !thread_.joinable()) thread_ = std::thread([this] { run(); });
  }
  came_.notify_one();
  if (!refusals.empty()) take_replies_(std::move(refusals));
}

void Forwarder::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  came_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void Forwarder::run() {
  while (true) {
    try {
      return serve();
    } catch (const std::exception&) {  // no memory, say: who waits is told so by their deadlines
      sent_.clear();
    }
  }
}

void Forwarder::serve() {
  Client client(options_);
  while (true) {
    std::vector<rpc::Request> requests;
    {
      std::unique_lock lock(mutex_);
      came_.wait(lock, [this] { return stopped_ || !waiting_.empty() || !sent_.empty(); });
      if (stopped_) return;
      requests.swap(waiting_);
    }
    send(client, std::move(requests));
    receive(client);
  }
}

void Forwarder::send(Client& client, std::vector<rpc::Request> requests) {
  for (const rpc::Request& request : requests) {
    CallOptions options(request.read);
    options.ack = request.ack;
    if (request.client_id != 0) options.once = {request.client_id, request.operations.front().number};
    if (request.session) options.session = std::make_shared<Session>(*request.session);
    Sent sent{request.request_id, options.session};
    sent_.emplace(client.submit(request.operations, std::move(options)).value, std::move(sent));
  }
}

void Forwarder::receive(Client& client) {
  std::vector<rpc::Reply> replies;
  std::chrono::milliseconds patience = kStep;
  while (auto completion = client.wait_any(patience)) {
    auto sent = sent_.extract(completion->ticket.value);
    replies.push_back(
        {sent.mapped().request_id, std::move(completion->results), std::move(sent.mapped().session)});
    patience = {};  // those that are there as well
  }
  if (!replies.empty()) take_replies_(std::move(replies));
}

}  // namespace dkv
