#include "actors/runtime/zmq/actor_thread.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>

#include "actors/reply.hpp"
#include "actors/runtime/zmq/time_slice.hpp"

namespace dkv::runtime {

namespace {

/// Messages that one turn hands over: each that arrived in a burst causes a few more here. Two actors that
/// keep each other busy meet it, so that sockets and timers are still served.
constexpr std::size_t kHandOversPerTurn = 16'384;
/// What is prefetched for so many requests is still in the processor's cache when their turn comes.
constexpr std::size_t kAnnouncedMessages = 64;

/// What is due later than this may come a little late, together with what is due then: on a node that rests,
/// waking up is nearly all that costs anything.
constexpr Duration kLongWait = 50ms;
constexpr Duration kTogether = 10ms;

/// An actor that threw is in no known state, and a node without one of its actors is half alive.
[[noreturn]] void give_up_loudly(const Shared& shared, const std::string& who, const char* why) {
  const std::string text = who + " threw: " + why + "; aborting";
  shared.log(LogLevel::error, text);
  std::fprintf(stderr, "%s\n", text.c_str());
  std::abort();
}

bool is_call_for_shard(const Envelope& envelope) {
  return envelope.to.role == Role::member && std::holds_alternative<ClientRequest>(envelope.message);
}

}  // namespace

ActorThread::ActorThread(std::string name, Shared& shared)
    : name_(std::move(name)), shared_(shared), meter_(shared.options.measures->threads[0].longest_turn_us) {}

void ActorThread::add(const Address& address, std::unique_ptr<Actor> actor) {
  const auto place = std::ranges::lower_bound(residents_, address, {}, &Resident::address);
  residents_.insert(place, Resident{address, std::move(actor)});
}

void ActorThread::set_priority() const {
  const auto hosts = [&](Role role) {
    return std::ranges::any_of(residents_, [&](const Resident& one) { return one.address.role == role; });
  };
  // Readers keep a processor busy in the kernel, and would delay requests for cached keys.
  if (hosts(Role::reader)) return lower_priority();
  // Clients and other nodes wait for all other actors.
  if (!hosts(Role::checkpoint) && !hosts(Role::watcher)) ask_for_short_slices();
}

void ActorThread::connect(std::shared_ptr<const Residents> everyone, ActorThread& main_thread) {
  everyone_ = std::move(everyone);
  main_ = &main_thread;
}

void ActorThread::meet(std::shared_ptr<const Residents> everyone) { everyone_ = std::move(everyone); }

void ActorThread::welcome(std::vector<PlacedActor> actors) {
  std::vector<Address> arrived;
  for (PlacedActor& one : actors) {
    add(one.address, std::move(one.actor));
    arrived.push_back(one.address);
  }
  now_ = boot_now();
  for (const Address& address : arrived) {
    handle(*find(address), [&](Actor& actor) { actor.on_start(now_, effects_); });
  }
}

void ActorThread::dismiss(const std::vector<Address>& leaving) {
  for (const Address& address : leaving) {
    std::erase_if(residents_, [&](const Resident& one) { return one.address == address; });
    if (ports_ != nullptr) ports_->end_subscriptions(address);
  }
}

void ActorThread::stop() {
  is_to_stop_ = true;
  give_up_ = boot_now() + shared_.options.stop_grace;
  if (ports_ != nullptr) ports_->refuse_requests();
}

void ActorThread::begin() {
  now_ = boot_now();
  for (Resident& one : residents_) {
    handle(one, [&](Actor& actor) { actor.on_start(now_, effects_); });
  }
  for (Resident& one : residents_) {
    if (one.address.role != Role::router) continue;
    handle(one, [&](Actor& actor) {
      const Address world{shared_.options.self, Role::router, {}};
      actor.on_message({world, one.address, TopologyChanged{shared_.options.topology}}, now_, effects_);
    });
  }
  end_turn();
}

void ActorThread::run() {
  while (!may_end()) turn();
}

void ActorThread::finish() {
  ports_.reset();  // first: freeing the actors takes time, and clients must not send requests meanwhile
  residents_.clear();
  queue_.clear();
  watch_port_.reset();
}

bool ActorThread::may_end() {
  if (!is_to_stop_) return false;
  if (ports_ == nullptr) return true;
  return boot_now() >= give_up_ || !ports_->owes_replies();
}

void ActorThread::turn() {
  const bool is_hosted_readable = wait();
  if (ports_ != nullptr) meter_.begin(boot_now());
  if (hosted_ != nullptr) hosted_->before_turn(is_hosted_readable);
  now_ = boot_now();
  run_timers();
  const auto orders = gather();
  if (ports_ != nullptr) ports_->tidy(now_);
  if (watch_port_ != nullptr) watch_port_->tidy(now_);
  for (const Inbox::Order& order : orders) order();
  now_ = boot_now();
  calls_until_ = now_ + CallScheduler::kTurnTime;
  hand_over();
  if (ports_ != nullptr) run_waiting_calls();
  end_turn();
  if (hosted_ != nullptr) hosted_->after_turn();
  if (ports_ != nullptr) meter_.end(boot_now());
}

/// Whether the hosted loop has input.
bool ActorThread::wait() {
  awaited_.clear();
  if (ports_ != nullptr) ports_->add_awaited(awaited_);
  if (watch_port_ != nullptr) awaited_.push_back(&watch_port_->awaited());
  first_wake_ = kNever;
  for (const Resident& one : residents_) first_wake_ = std::min(first_wake_, one.actor->wake_at());
  const std::chrono::nanoseconds own = patience();
  if (hosted_ == nullptr) return wait_for(inbox_, awaited_, -1, own);
  const std::chrono::nanoseconds hosted = own == 0ns ? own : hosted_->patience();
  return wait_for(inbox_, awaited_, hosted_->descriptor(),
                  own < 0ns || hosted < 0ns ? std::max(own, hosted) : std::min(own, hosted));
}

/// How long to wait for messages. Negative: for ever.
std::chrono::milliseconds ActorThread::patience() const {
  if (!queue_.empty() || (ports_ != nullptr && ports_->has_calls())) return 0ms;
  TimePoint wake = ports_ == nullptr ? give_up_ : std::min(give_up_, ports_->tidy_at());
  if (watch_port_ != nullptr) wake = std::min(wake, watch_port_->tidy_at());
  wake = std::min(wake, first_wake_);
  if (wake == kNever) return -1ms;
  const TimePoint now = boot_now();
  if (wake > now + kLongWait) wake += kTogether - wake.time_since_epoch() % kTogether;
  return wake <= now ? 0ms : std::chrono::ceil<std::chrono::milliseconds>(wake - now);
}

void ActorThread::run_timers() {
  if (now_ < first_wake_) return;
  for (Resident& one : residents_) {
    if (one.actor->wake_at() <= now_) {
      handle(one, [&](Actor& actor) { actor.on_wake(now_, effects_); });
    }
  }
}

std::vector<Inbox::Order> ActorThread::gather() {
  auto orders = inbox_.take(queue_);
  if (ports_ != nullptr) ports_->drain(queue_, now_);
  if (watch_port_ != nullptr && watch_port_->awaited().is_ready()) watch_port_->drain(queue_);
  return orders;
}

void ActorThread::hand_over() {
  for (std::size_t total = 0; !queue_.empty() && total < kHandOversPerTurn;) {
    delivering_.swap(queue_);  // handlers add to the queue
    const auto round = std::span(delivering_).first(std::min(delivering_.size(), kHandOversPerTurn - total));
    for (std::size_t done = 0; done < round.size(); done += kAnnouncedMessages) {
      const auto next = round.subspan(done, std::min(round.size() - done, kAnnouncedMessages));
      if (next.size() > 1) announce_requests(next);
      for (Envelope& envelope : next) is_call_for_shard(envelope) ? schedule(envelope) : deliver(envelope);
    }
    total += round.size();
    queue_.insert(queue_.begin(), std::move_iterator(delivering_.begin() + std::ssize(round)),
                  std::move_iterator(delivering_.end()));
    delivering_.clear();
  }
}

void ActorThread::announce_requests(std::span<const Envelope> envelopes) {
  if (ports_ == nullptr || !ports_->scheduler().empty()) return;  // they will not run next
  for (const Envelope& envelope : envelopes) {
    if (!is_call_for_shard(envelope)) continue;
    if (Resident* here = find(envelope.to))
      here->upcoming.push_back(&std::get<ClientRequest>(envelope.message).call->request);
  }
  for (Resident& one : residents_) {
    if (one.upcoming.size() > 1) handle(one, [&](Actor& actor) { actor.prefetch(one.upcoming); });
    one.upcoming.clear();
  }
}

void ActorThread::deliver(Envelope& envelope) {
  if (Resident* here = find(envelope.to)) {
    handle(*here, [&](Actor& actor) { actor.on_message(std::move(envelope), now_, effects_); });
  } else {
    route(envelope.from, envelope.to, std::move(envelope.message));
    replied_at_.reset();
  }
}

/// Once one call waits, all later ones do, so that each connection keeps its order (R26).
void ActorThread::schedule(Envelope& envelope) {
  if (ports_ == nullptr || (ports_->scheduler().empty() && boot_now() < calls_until_)) return deliver(envelope);
  ports_->scheduler().add(std::move(envelope));
}

void ActorThread::run_waiting_calls() {
  CallScheduler& scheduler = ports_->scheduler();
  if (scheduler.empty()) return;
  now_ = boot_now();
  for (const TimePoint until = now_ + CallScheduler::kTurnTime; !scheduler.empty() && now_ < until;) {
    Envelope envelope = scheduler.take();
    CallPtr& call = std::get<ClientRequest>(envelope.message).call;
    const auto refuse = [&](Error error) {
      send_answer(envelope.to.node, std::move(call), std::move(error), effects_);
      carry_out(envelope.to);
    };
    if (call->origin.is_abandoned()) {
      shared_.options.measures->threads[0].dropped_calls.add();
      refuse(abandoned_error());
    } else if (find(envelope.to) == nullptr) {
      refuse({Errc::unavailable, "the shard has left this node; retry"});
    } else {
      deliver(envelope);
    }
    const TimePoint began = std::exchange(now_, boot_now());
    scheduler.charge(now_ - began);
  }
}

void ActorThread::end_turn() {
  now_ = boot_now();
  for (Resident& one : residents_) {
    if (!one.busy) continue;
    handle(one, [&](Actor& actor) { actor.on_turn_end(now_, effects_); });
    one.busy = false;
  }
  if (ports_ != nullptr) ports_->end_turn();
}

template <class Handler>
void ActorThread::handle(Resident& resident, Handler&& handler) {
  resident.busy = true;
  try {
    handler(*resident.actor);
  } catch (const std::exception& error) {
    give_up_loudly(shared_, to_string(resident.address), error.what());
  } catch (...) {
    give_up_loudly(shared_, to_string(resident.address), "unknown exception");
  }
  carry_out(resident.address);
}

void ActorThread::carry_out(const Address& from) {
  for (const Effects::LogLine& line : effects_.lines) shared_.log(line.level, line.text);
  // Only members publish and subscribe, and they live on the main thread.
  DKV_ASSERT(ports_ != nullptr || (effects_.subscriptions.empty() && effects_.publications.empty()));
  for (const NodeId node : effects_.subscriptions) ports_->subscribe(from, node);
  for (const FrameBytes& frame : effects_.publications) ports_->publish(frame);
  for (auto& [to, message] : effects_.sends) route(from, to, std::move(message));
  effects_.clear();
  replied_at_.reset();
}

void ActorThread::route(const Address& from, const Address& to, Message&& message) {
  if (auto* reply = std::get_if<ClientReply>(&message); reply && ports_ && to.role == Role::client) {
    if (!replied_at_) replied_at_ = boot_now();
    return ports_->reply(std::move(reply->call), *replied_at_);
  }
  if (find(to) != nullptr) {
    Envelope& envelope = queue_.emplace_back();  // in place: a message is slow to move
    envelope.from = from;
    envelope.to = to;
    envelope.message = std::move(message);
    return;
  }
  if (to.role == Role::client && tell_watchers(message)) return;
  const auto elsewhere = everyone_->find(to);
  ActorThread* target = elsewhere == everyone_->end() ? main_ : elsewhere->second;
  // Whoever sent it has not heard yet that its receiver has left, or has heard before this node that it
  // comes.
  if (target == nullptr || (target == this && from.node != shared_.options.self)) {
    ++shared_.counters.undeliverable;
    return;
  }
  if (target == this) {
    ports_->send(to, std::move(message));
    return;
  }
  target->inbox_.post({from, to, std::move(message)});
}

/// What the watcher says leaves its thread right here, and never takes the main thread's time.
bool ActorThread::tell_watchers(const Message& message) {
  if (const auto* news = std::get_if<WatchNews>(&message)) {
    if (shared_.options.on_news) shared_.options.on_news(*news);
    return true;
  }
  const auto* broadcast = std::get_if<WatchBroadcast>(&message);
  if (broadcast == nullptr || watch_port_ == nullptr) return false;
  watch_port_->publish(*broadcast);
  return true;
}

ActorThread::Resident* ActorThread::find(const Address& address) {
  std::uint16_t& hint = hints_[(address.shard.value * 2 + static_cast<std::size_t>(address.role)) % hints_.size()];
  if (hint < residents_.size() && residents_[hint].address == address) return &residents_[hint];
  // All residents are of one node, so one number orders them.
  const auto rank = [](const Address& of) {
    return static_cast<std::uint64_t>(of.role) << 32 | of.shard.value;
  };
  const auto place = std::ranges::lower_bound(residents_, rank(address), {},
                                              [&](const Resident& one) { return rank(one.address); });
  if (place == residents_.end() || place->address != address) return nullptr;
  hint = static_cast<std::uint16_t>(place - residents_.begin());
  return &*place;
}

}  // namespace dkv::runtime
