#include "topology/resolver.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <condition_variable>
#include <csignal>
#include <map>
#include <memory>
#include <mutex>
#include <netdb.h>
#include <pthread.h>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

namespace dkv {

namespace {

using LookupClock = std::chrono::steady_clock;

/// How old an answer may be before an attempt to connect, or an open connection, starts another lookup.
constexpr std::chrono::milliseconds kAnswerAgeToConnect{500};
constexpr std::chrono::milliseconds kAnswerAgeWhileConnected{5'000};
constexpr std::chrono::seconds kSlowLookup{2};
/// Twice the hosts of the largest cluster. Beyond it, the answers are forgotten.
constexpr std::size_t kMaxRememberedNames = 4'096;

struct LookupAnswer {
  int code = 0;  // of getaddrinfo()
  std::vector<std::string> addresses{};
};

LookupAnswer ask_system_resolver(const std::string& name) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = ::getaddrinfo(name.c_str(), nullptr, &hints, &found); code != 0) return {code};
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owner(found, &::freeaddrinfo);
  std::vector<std::string> all;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) !=
        0)
      continue;
    if (auto address = parse_address(text.data())) all.push_back(*std::move(address));
  }
  // One order on every machine, so that the address a node listens on is the first that others try.
  const auto rank = [](const std::string& address) {
    return std::pair(is_loopback_host(address), address.find(':') != std::string::npos);
  };
  std::sort(all.begin(), all.end(), [&](const std::string& a, const std::string& b) {
    return rank(a) != rank(b) ? rank(a) < rank(b) : a < b;
  });
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return {all.empty() ? EAI_NONAME : 0, std::move(all)};
}

class NameTable {
 public:
  /// Never destroyed: a lookup may outlast main().
  static NameTable& instance() {
    static auto* const table = new NameTable;
    // A child of fork() lacks the threads that would end the running lookups, or release the mutex.
    [[maybe_unused]] static const int registered =
        ::pthread_atfork(nullptr, nullptr, [] { std::construct_at(table); });
    return *table;
  }

  /// Starts a lookup if the answer is older than `max_age`, and waits for it until `until`.
  Resolution get(const std::string& name, LookupClock::duration max_age, LookupClock::time_point until = {}) {
    std::unique_lock lock(mutex_);
    if (names_.size() > kMaxRememberedNames)
      std::erase_if(names_, [](const auto& one) { return !one.second.is_running; });
    const auto now = LookupClock::now();
    const auto [at, is_new] = names_.try_emplace(name);
    if (is_new || (!at->second.is_running && now - at->second.changed_at >= max_age)) start(name, at->second);
    if (until > now) answered_.wait_until(lock, until, [&] { return !names_[name].is_running; });
    const Entry& entry = names_[name];
    Resolution known = entry.known;
    if (known.is_pending() && LookupClock::now() - entry.changed_at >= kSlowLookup)
      known.problem = "cannot resolve " + name + ": no answer from DNS";
    const auto worked = std::find(known.addresses.begin(), known.addresses.end(), entry.worked);
    if (worked != known.addresses.end()) std::rotate(known.addresses.begin(), worked, worked + 1);
    return known;
  }

  void prefer(const std::string& name, const std::string& address) {
    const std::lock_guard lock(mutex_);
    if (const auto at = names_.find(name); at != names_.end()) at->second.worked = address;
  }

 private:
  struct Entry {
    Resolution known{};
    std::string worked{};
    bool is_running = false;
    LookupClock::time_point changed_at{};  // when the last lookup started or ended
  };

  /// Requires the mutex.
  void start(const std::string& name, Entry& entry) {
    entry.changed_at = LookupClock::now();
    // The thread inherits the mask. It must not take a signal that the program waits for.
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    try {
      std::thread([this, name] { finish(name, ask_system_resolver(name)); }).detach();
      entry.is_running = true;
    } catch (const std::system_error& error) {
      entry.known.problem = "cannot resolve " + name + ": " + error.what();
    }
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }

  void finish(const std::string& name, LookupAnswer answer) {
    const std::lock_guard lock(mutex_);
    Entry& entry = names_[name];
    // Even EAI_NONAME may be an outage: glibc reports it if another source follows dns in nsswitch.conf.
    if (answer.code == 0) entry.known.addresses = std::move(answer.addresses);
    entry.known.problem =
        answer.code == 0 ? "" : "cannot resolve " + name + ": " + ::gai_strerror(answer.code);
    entry.is_running = false;
    entry.changed_at = LookupClock::now();
    answered_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable answered_;
  std::map<std::string, Entry> names_;
};

/// Wider than parse_host(): a client's seed may have capitals or a final dot.
bool needs_lookup(std::string_view host) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  };
  return std::all_of(host.begin(), host.end(), is_allowed) &&
         host.find_first_not_of("0123456789.") != std::string_view::npos;
}

}  // namespace

Resolution resolve_host(const std::string& host, std::chrono::steady_clock::time_point until) {
  if (!needs_lookup(host)) return {{host}};
  return NameTable::instance().get(host, kAnswerAgeToConnect, until);
}

Destination::Destination(const std::string& endpoint) : chosen_(endpoint) {
  const std::size_t colon = chosen_.rfind(':');
  if (colon == std::string::npos || !needs_lookup(std::string_view(chosen_).substr(0, colon))) return;
  const char* const end = chosen_.data() + chosen_.size();
  const auto port = std::from_chars(chosen_.data() + colon + 1, end, port_);
  if (port.ec != std::errc{} || port.ptr != end) return;
  name_ = chosen_.substr(0, colon);
  chosen_.clear();
}

const std::string& Destination::choose() {
  if (name_.empty()) return chosen_;
  Resolution known = NameTable::instance().get(name_, kAnswerAgeToConnect);
  addresses_ = known.addresses.size();
  problem_ = std::move(known.problem);
  address_ = addresses_ == 0 ? "" : known.addresses[failures_ % addresses_];
  chosen_ = addresses_ == 0 ? "" : to_string(Endpoint{address_, port_});
  return chosen_;
}

void Destination::note_success() {
  if (std::exchange(failures_, 0) != 0) NameTable::instance().prefer(name_, address_);
}

bool Destination::note_failure() {
  if (++failures_ >= addresses_) failures_ = 0;
  return failures_ != 0;
}

bool Destination::has_moved() const {
  if (address_.empty()) return false;
  const auto current = NameTable::instance().get(name_, kAnswerAgeWhileConnected).addresses;
  return !current.empty() && std::find(current.begin(), current.end(), address_) == current.end();
}

}  // namespace dkv
