// An event loop's requests for jobs. It runs a TakerGroup for each queue, and gives it a watch, scans, calls
// and a timer. Those run with the node's rights: the caller must authorize each request. Each queue belongs
// to one loop, as an awaited prefix does.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <unordered_map>

#include "gateway/server/http/queues/take.hpp"
#include "gateway/server/http/server/call_queue.hpp"

namespace dkv::http {

class QueueTakes {
 public:
  struct Options {
    std::size_t loop = 0;
    std::size_t loops = 1;
    std::chrono::milliseconds call_timeout{};
    std::chrono::milliseconds retry_time{};  // see HttpServerOptions
  };

  /// The references must outlive it.
  QueueTakes(const Options& options, CallQueue& calls, Shared& shared, Backend& backend, Mailbox& mailbox)
      : options_(options),
        calls_(calls),
        shared_(shared),
        backend_(backend),
        mailbox_(mailbox),
        last_id_(kOwnIds + options.loop) {}

  /// Whether this is the id of one of its calls or watches. PrefixWaits::owns() and loop_of() cover them too.
  static bool owns(std::uint64_t id) { return (id & kOwnIds) == kOwnIds; }
  /// The watcher's thread. It leaves the values out.
  static void post(const WatchNews& news, Mailbox& mailbox);

  /// `take` must stay valid until remove(). It gets its outcome, and the mailbox a reply with the id
  /// `request`.
  void add(std::uint64_t request, Take& take);
  // These three ignore a request that it does not have. See TakerGroup.
  void time_out(std::uint64_t request);
  void remove(std::uint64_t request);
  bool finish_step(std::uint64_t request);

  void on_news(const QueueNews& news);
  void on_reply(CallPtr call);

  /// Call once wake_at() has passed.
  void tend();
  Clock::time_point wake_at() const { return wake_at_; }

 private:
  static constexpr std::uint64_t kOwnIds = std::uint64_t{3} << 62;

  struct Group {
    Group(std::uint64_t own_id, const jobs::Queue& queue, jobs::TakerGroup::Reserve reserve,
          jobs::QueueTotals& totals)
        : id(own_id), takers(queue, std::move(reserve), totals, jobs::now_us()) {}

    std::uint64_t id;  // also of its watch
    jobs::TakerGroup takers;
    SenderId sender = 0;          // of its newest taker
    Clock::time_point ends_at{};  // once it is idle
    Clock::time_point tend_at = Clock::time_point::max();
  };
  struct Member {
    Group* group;
    Take* take;
  };
  struct RunningStep {
    Group* group;
    std::uint64_t request;
    std::size_t operations;
    Clock::time_point deadline;
    Forwarding forwarding = Forwarding::at_router();
  };

  using Steps = std::map<std::uint64_t, RunningStep>;  // by id, and so by deadline

  std::uint64_t next_id() { return last_id_ += kMaxRequestThreads; }
  Group& group_of(const jobs::Queue& queue);
  void schedule(Group& group, Clock::time_point at);
  void tend_group(Group& group, const jobs::Moment& now);
  void linger(Group& group, Clock::time_point now);
  void close(Group& group);
  void begin_scan(const Group& group, jobs::PageAsked asked);
  void begin_step(Group& group, jobs::TakerGroup::Step step, Clock::time_point now);
  void end_step(Steps::iterator step, decltype(rpc::Reply::body) body, const jobs::Moment& now);
  void answer(jobs::TakerGroup::Outcome outcome);

  const Options options_;
  CallQueue& calls_;
  Shared& shared_;
  Backend& backend_;
  Mailbox& mailbox_;
  std::map<std::string, Group, std::less<>> groups_;  // by the queue's name
  std::unordered_map<std::uint64_t, Group*> groups_by_id_;
  std::unordered_map<std::uint64_t, Member> members_;  // by request, until it has its outcome
  Steps steps_;
  std::set<std::pair<Clock::time_point, Group*>> agenda_;
  std::set<std::pair<Clock::time_point, Group*>> lingering_;  // by their ends
  Clock::time_point wake_at_ = Clock::time_point::max();
  std::uint64_t last_id_;
};

}  // namespace dkv::http
