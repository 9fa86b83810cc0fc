#include "actors/runtime/zmq_world.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <latch>
#include <map>
#include <memory>
#include <mutex>
#include <pthread.h>
#include <span>
#include <thread>
#include <utility>
#include <vector>
#include <zmq.hpp>

#include "actors/runtime/zmq/actor_thread.hpp"
#include "actors/runtime/zmq/local_door.hpp"
#include "actors/runtime/zmq/ports.hpp"
#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "actors/runtime/zmq/watch/watch_door.hpp"
#include "topology/access/access_control.hpp"

namespace dkv {

namespace {

/// What Linux takes of a thread's name.
constexpr std::size_t kMaxThreadName = 15;

/// Shared, since the last to count down may still be in there when those who wait have gone on.
std::shared_ptr<std::latch> make_latch(std::size_t count) {
  return std::make_shared<std::latch>(static_cast<std::ptrdiff_t>(count));
}

/// wait() may load the counter inside libstdc++, where ThreadSanitizer cannot see it. It sees try_wait().
void await_latch(const std::latch& latch) {
  do {
    latch.wait();
  } while (!latch.try_wait());
}

}  // namespace

class ZmqWorld::Impl {
 public:
  explicit Impl(ZmqWorldOptions options) : shared_{std::move(options), {}}, door_(shared_) {
    DKV_ASSERT(shared_.options.topology != nullptr);
    DKV_ASSERT(shared_.options.topology->find_node(shared_.options.self) != nullptr);
    const std::size_t count = shared_.options.threads;
    DKV_ASSERT(count >= 1 && count <= kMaxRequestThreads && count == shared_.options.measures->threads.size());
    for (std::size_t i = 0; i < count; ++i) {
      homes_.push_back({std::make_unique<runtime::ActorThread>(request_thread_name(i), shared_, i), {}});
      request_threads_.push_back(homes_.back().actors.get());
    }
  }

  void spawn(std::vector<PlacedActor> actors);
  Result<void> start();
  void retire(const std::vector<Address>& leaving);
  void host(std::size_t thread, HostedLoop* loop);
  void announce_stop();
  void stop();

  // The context outlives every socket, and what libzmq's own threads still refer to outlives the context.
  runtime::Shared shared_;
  zmq::context_t context_ = runtime::make_context(shared_.options.threads);
  std::unique_ptr<runtime::Authenticator> authenticator_;  // outlives the ports
  runtime::LocalDoor door_;
  runtime::WatchDoor watch_door_;

 private:
  struct Home {
    std::unique_ptr<runtime::ActorThread> actors;
    std::thread thread;
  };
  using Homes = std::vector<Home>;

  runtime::ActorThread& thread(const std::string& name);
  void connect(std::size_t first);
  void run(std::size_t first);
  void live(runtime::ActorThread& thread, std::latch& started);
  static void order_all(std::span<Home> homes, const std::function<void(runtime::ActorThread&)>& what);
  static void end(Home& home);
  static void join(Homes& homes);

  enum class State : std::uint8_t { new_, running, stopped };

  std::mutex changing_;  // for all below: who starts, changes or stops the world waits for others who do
  State state_ = State::new_;
  Homes homes_;  // the request threads first
  std::vector<runtime::ActorThread*> request_threads_;  // never changes
  std::shared_ptr<const runtime::Residents> residents_ = std::make_shared<runtime::Residents>();
  std::latch requests_ended_{static_cast<std::ptrdiff_t>(shared_.options.threads)};
};

runtime::ActorThread& ZmqWorld::Impl::thread(const std::string& name) {
  for (const Home& one : homes_) {
    if (one.actors->name() == name) return *one.actors;
  }
  homes_.push_back({std::make_unique<runtime::ActorThread>(name, shared_), {}});
  return *homes_.back().actors;
}

void ZmqWorld::Impl::spawn(std::vector<PlacedActor> actors) {
  const std::lock_guard lock(changing_);
  if (state_ == State::stopped) return;
  const std::size_t running = state_ == State::running ? homes_.size() : 0;
  auto residents = std::make_shared<runtime::Residents>(*residents_);
  std::map<runtime::ActorThread*, std::vector<PlacedActor>> arriving;
  for (PlacedActor& one : actors) {
    runtime::ActorThread*& home = (*residents)[one.address];
    DKV_ASSERT(home == nullptr && one.address.node == shared_.options.self);
    home = &thread(one.thread);
    arriving[home].push_back(std::move(one));
  }
  residents_ = std::move(residents);
  for (std::size_t i = running; i < homes_.size(); ++i) {
    for (PlacedActor& one : arriving[homes_[i].actors.get()])
      homes_[i].actors->add(one.address, std::move(one.actor));
  }
  if (state_ != State::running) return;
  // Every thread knows the new actors before the first of them starts, and has handled what was for old ones.
  connect(running);
  const auto started = std::span(homes_).first(running);
  order_all(started, [&](runtime::ActorThread& one) { one.meet(residents_); });
  order_all(started, [&](runtime::ActorThread& one) {
    const auto here = arriving.find(&one);
    if (here != arriving.end()) one.welcome(std::move(here->second));
  });
  run(running);
}

Result<void> ZmqWorld::Impl::start() {
  const std::lock_guard lock(changing_);
  DKV_ASSERT(state_ == State::new_);
  if (const auto& access = shared_.options.access; access && access->mode() != SecurityMode::allow) {
    authenticator_ = std::make_unique<runtime::Authenticator>(context_, shared_);
    shared_.authenticator = authenticator_.get();
  }
  auto ports = std::make_unique<runtime::Ports>(context_, shared_);
  const Address watcher{shared_.options.self, Role::watcher, {}};
  const auto watchers_home = residents_->find(watcher);
  auto watch_port =
      watchers_home == residents_->end() ? nullptr : std::make_unique<runtime::WatchPort>(context_, shared_);
  if (authenticator_) authenticator_->start();
  if (auto bound = ports->bind(); !bound) return bound;
  if (watch_port) {
    if (auto bound = watch_port->bind(); !bound) return bound;
    watchers_home->second->set_watch_port(std::move(watch_port));
  }
  for (std::size_t i = 0; i < request_threads_.size(); ++i) {
    auto doors = std::make_unique<runtime::Doors>(shared_, i, door_, ports->rpc());
    ports->rpc().attach(doors->rpc(), request_threads_[i]->inbox());
    request_threads_[i]->set_doors(std::move(doors));
  }
  request_threads_.front()->set_ports(std::move(ports));
  connect(0);
  run(0);
  state_ = State::running;
  for (std::size_t i = 0; i < request_threads_.size(); ++i) door_.open(i, request_threads_[i]->inbox());
  if (watchers_home != residents_->end()) watch_door_.open(watchers_home->second->inbox(), watcher);
  return {};
}

/// Tells the homes from `first` on who lives where.
void ZmqWorld::Impl::connect(std::size_t first) {
  for (std::size_t i = first; i < homes_.size(); ++i)
    homes_[i].actors->connect(residents_, request_threads_);
}

/// Starts their threads; returns when all their actors have started.
void ZmqWorld::Impl::run(std::size_t first) {
  const auto started = make_latch(homes_.size() - first);
  for (std::size_t i = first; i < homes_.size(); ++i)
    homes_[i].thread = std::thread([this, started, &actors = *homes_[i].actors] { live(actors, *started); });
  await_latch(*started);
}

void ZmqWorld::Impl::live(runtime::ActorThread& thread, std::latch& started) {
  ::pthread_setname_np(::pthread_self(), thread.name().substr(0, kMaxThreadName).c_str());
  thread.set_priority();
  try {
    thread.begin();
    started.count_down();
    thread.run();
  } catch (const std::exception& error) {
    // Out of descriptors or memory; no socket call of ours fails otherwise.
    const std::string text = "thread " + thread.name() + " failed: " + error.what() + "; aborting";
    shared_.log(LogLevel::error, text);
    std::fprintf(stderr, "%s\n", text.c_str());
    std::abort();
  }
  if (std::ranges::find(request_threads_, &thread) != request_threads_.end()) {
    requests_ended_.count_down();
    await_latch(requests_ended_);
  }
  thread.finish();
}

/// Returns when each of them has done it.
void ZmqWorld::Impl::order_all(std::span<Home> homes,
                               const std::function<void(runtime::ActorThread&)>& what) {
  const auto done = make_latch(homes.size());
  for (Home& home : homes) {
    home.actors->inbox().post([&what, done, &actors = *home.actors] {
      what(actors);
      done->count_down();
    });
  }
  await_latch(*done);
}

void ZmqWorld::Impl::retire(const std::vector<Address>& leaving) {
  const std::lock_guard lock(changing_);
  if (state_ != State::running) return;
  auto residents = std::make_shared<runtime::Residents>(*residents_);
  for (const Address& address : leaving) (*residents)[address] = nullptr;
  residents_ = std::move(residents);
  order_all(homes_, [&](runtime::ActorThread& one) {
    one.dismiss(leaving);
    one.meet(residents_);
  });
  // Now nobody sends to threads that have none left.
  Homes empty;
  for (auto home = homes_.begin() + std::ssize(request_threads_); home != homes_.end();) {
    const bool has_some = std::any_of(residents_->begin(), residents_->end(),
                                      [&](const auto& one) { return one.second == home->actors.get(); });
    if (has_some) {
      ++home;
    } else {
      empty.push_back(std::move(*home));
      home = homes_.erase(home);
    }
  }
  for (Home& one : empty) end(one);
  join(empty);
}

void ZmqWorld::Impl::end(Home& home) {
  home.actors->inbox().post([&actors = *home.actors] { actors.stop(); });
}

/// All have ended before the first inbox goes.
void ZmqWorld::Impl::join(Homes& homes) {
  for (Home& one : homes) one.thread.join();
  homes.clear();
}

void ZmqWorld::Impl::host(std::size_t thread, HostedLoop* loop) {
  const std::lock_guard lock(changing_);
  if (state_ != State::running) return;
  DKV_ASSERT(thread < request_threads_.size());
  order_all({&homes_[thread], 1}, [loop](runtime::ActorThread& one) { one.host(loop); });
}

void ZmqWorld::Impl::announce_stop() {
  const std::lock_guard lock(changing_);
  if (state_ != State::running) return;
  for (const auto& [address, home] : *residents_) {
    if (address.role != Role::member || home == nullptr) continue;
    home->inbox().post({address, address, Stopping{}});
  }
}

void ZmqWorld::Impl::stop() {
  const std::lock_guard lock(changing_);
  if (std::exchange(state_, State::stopped) != State::running) return;
  watch_door_.close();
  // The request threads first: the replies that they still owe need the others.
  const auto others = homes_.begin() + std::ssize(request_threads_);
  std::for_each(homes_.begin(), others, end);
  await_latch(requests_ended_);
  // Nothing more is appended, so the logs can be sealed.
  for (const auto& [address, home] : *residents_) {
    if (address.role == Role::log && home != nullptr) home->inbox().post({address, address, Stopping{}});
  }
  std::for_each(others, homes_.end(), end);
  join(homes_);
  authenticator_.reset();
  context_.close();
}

ZmqWorld::ZmqWorld(ZmqWorldOptions options) : impl_(std::make_unique<Impl>(std::move(options))) {}

ZmqWorld::~ZmqWorld() { stop(); }

void ZmqWorld::spawn(std::vector<PlacedActor> actors) { impl_->spawn(std::move(actors)); }

void ZmqWorld::spawn(const std::string& thread, const Address& address, std::unique_ptr<Actor> actor) {
  std::vector<PlacedActor> one;
  one.push_back({thread, address, std::move(actor)});
  impl_->spawn(std::move(one));
}

Result<void> ZmqWorld::start() { return impl_->start(); }

void ZmqWorld::retire(const std::vector<Address>& actors) { impl_->retire(actors); }

void ZmqWorld::host(std::size_t thread, HostedLoop* loop) { impl_->host(thread, loop); }

void ZmqWorld::announce_stop() { impl_->announce_stop(); }

void ZmqWorld::stop() { impl_->stop(); }

rpc::Reply ZmqWorld::call(rpc::Request request, std::chrono::milliseconds timeout) {
  return impl_->door_.call(std::move(request), timeout);
}

void ZmqWorld::submit(CallPtr call) { impl_->door_.submit(std::move(call)); }

void ZmqWorld::tell_watcher(Message message) { impl_->watch_door_.post(std::move(message)); }

bool ZmqWorld::has_hung_thread(Duration limit) const {
  const TimePoint long_ago = runtime::boot_now() - limit;
  return std::ranges::any_of(impl_->shared_.turns,
                             [&](const auto& turn) { return turn.began_at.load() < long_ago; });
}

std::string ZmqWorld::explain_slow_links() const {
  return impl_->shared_.slow_links.explanation(runtime::boot_now());
}

const WorldCounters& ZmqWorld::counters() const { return impl_->shared_.counters; }

}  // namespace dkv
