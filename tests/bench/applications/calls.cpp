// The C++ application of ../clients.py. ../client_programs.py describes its arguments and its input.
// One client keeps a batch in flight for each caller. Where a call cannot be submitted, each caller is a
// thread with a client of its own.
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <ranges>
#include <sstream>
#include <thread>

#include "gateway/client/client.hpp"

namespace {

using Clock = std::chrono::steady_clock;

struct Records {
  std::string prefix;
  std::vector<std::string> keys{};
  std::vector<std::string> values{};
};

Records records_of(const std::string& prefix, std::size_t count, std::size_t value_bytes) {
  Records records{prefix};
  for (std::size_t number = 0; number < count; ++number) {
    records.keys.push_back(prefix + std::to_string(1000 + number));
    records.values.emplace_back(records.keys.back()).resize(value_bytes, 'v');
  }
  return records;
}

[[noreturn]] void fail(const std::string& cause) {
  std::cerr << cause << std::endl;
  std::_Exit(1);
}

template <class Value>
dkv::Result<Value> must(dkv::Result<Value> result) {
  if (!result) fail(result.error().message);
  return result;
}

bool transact(dkv::Client& client, const Records& records, std::size_t at) {
  return bool(must(client.transact([&](dkv::Transaction& transaction) -> dkv::Result<void> {
    const auto value = transaction.get(records.keys[at]);
    if (!value) return value.error();
    transaction.put(records.keys[at], std::to_string(std::stol(value->value()) + 1));
    return {};
  })));
}

bool scan(dkv::Client& client, const Records& records, std::size_t /*at*/) {
  dkv::ScanOptions options;
  options.prefix = records.prefix;
  std::vector<std::string> values;
  do {
    auto page = must(client.scan(options));
    for (auto& item : page->items) values.push_back(std::move(item.value));
    options.cursor = page->cursor;
  } while (!options.cursor.empty());
  return values == records.values;
}

bool lock(dkv::Client& client, const Records& records, std::size_t at) {
  return bool(must(must(client.lock(records.keys[at]))->release()));
}

/// Returns whether the result was right.
using BlockingCall = std::function<bool(dkv::Client&, const Records&, std::size_t at)>;

struct Round {
  std::string work;
  std::size_t callers = 0;
  Records records{};
  Clock::time_point end{};

  /// `at` counts up from the caller's number, in steps of `callers`.
  bool has_call(std::size_t at) const { return at < callers || Clock::now() < end; }
};

/// Returns the number of calls.
std::size_t run_threads(const Round& round, const BlockingCall& call, std::deque<dkv::Client>& clients) {
  std::atomic<std::size_t> calls = 0;
  const auto repeat = [&](std::size_t caller) {
    for (std::size_t at = caller; round.has_call(at); at += round.callers, ++calls)
      if (!call(clients[caller], round.records, at % round.records.keys.size())) fail("wrong result");
  };
  std::vector<std::jthread> threads;
  threads.reserve(round.callers);
  for (std::size_t caller = 0; caller < round.callers; ++caller) threads.emplace_back(repeat, caller);
  threads.clear();
  return calls;
}

/// Keeps one batch in flight for each caller of a round.
class Submitter {
 public:
  Submitter(const Round& round, dkv::Client& client) : round_(round), client_(client) {}

  /// Returns the number of calls.
  std::size_t run() {
    for (std::size_t caller = 0; caller < round_.callers; ++caller) submit(caller);
    for (dkv::Completion done; !open_.empty();) {
      if (const auto waited = client_.wait_any(std::chrono::minutes(1), done); !waited)
        fail(waited.error().message);
      const Open call = open_.extract(done.ticket).mapped();
      check(call, done.results);
      if (round_.has_call(call.at + round_.callers)) submit(call.at + round_.callers);
    }
    return calls_;
  }

 private:
  struct Open {
    std::size_t at;
    bool is_get;
  };

  /// The numbers of a call's keys.
  auto keys_of(std::size_t at) const {
    const std::size_t count = round_.records.keys.size();
    return round_.work == "batch" ? std::views::iota(0UZ, count)
                                  : std::views::iota(at % count, at % count + 1);
  }

  dkv::Operation operation_on(std::size_t number) const {
    const std::string& key = round_.records.keys[number];
    if (round_.work == "increment")
      return {.code = dkv::OpCode::increment, .key = key, .value = {}, .amount = 1};
    if (round_.work == "put" || (round_.work == "mix" && calls_ % 10 == 0))
      return {.code = dkv::OpCode::put, .key = key, .value = round_.records.values[number]};
    return {.key = key, .value = {}};
  }

  void submit(std::size_t at) {
    ++calls_;
    operations_.clear();
    for (const std::size_t number : keys_of(at)) operations_.push_back(operation_on(number));
    open_[client_.submit(operations_)] = {.at = at, .is_get = operations_.front().code == dkv::OpCode::get};
  }

  void check(const Open& call, const std::vector<dkv::OperationResult>& results) const {
    for (const auto& [number, result] : std::views::zip(keys_of(call.at), results)) {
      if (result.code != dkv::Errc::ok || (call.is_get && result.value != round_.records.values[number]))
        fail("wrong result");
    }
  }

  const Round& round_;
  dkv::Client& client_;
  std::vector<dkv::Operation> operations_;
  std::map<dkv::Ticket, Open> open_;
  std::size_t calls_ = 0;
};

void measure(Round round, double seconds, std::deque<dkv::Client>& clients,
             const dkv::ClientOptions& options) {
  const std::map<std::string, BlockingCall> blocking{
      {"transaction", transact}, {"lock", lock}, {"scan", scan}};
  const auto call = blocking.find(round.work);
  const std::size_t client_count = call == blocking.end() ? 1 : round.callers;
  while (clients.size() > client_count) clients.pop_back();
  while (clients.size() < client_count) clients.emplace_back(options);
  const std::clock_t cpu = std::clock();
  const auto start = Clock::now();
  round.end = start + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
  const std::size_t calls = call == blocking.end() ? Submitter(round, clients.front()).run()
                                                   : run_threads(round, call->second, clients);
  std::cout << R"({"calls": )" << calls << R"(, "seconds": )"
            << std::chrono::duration<double>(Clock::now() - start).count() << R"(, "cpu_seconds": )"
            << static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC << "}" << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) fail("usage: distrikv-calls FORM HOST:PORT,...");
  dkv::ClientOptions options;
  std::istringstream seeds(argv[2]);
  for (std::string seed; std::getline(seeds, seed, ',');) options.seeds.push_back(seed);
  std::deque<dkv::Client> clients;
  std::string work;
  std::string prefix;
  double seconds = 0;
  for (std::size_t callers = 0, keys = 0, value_bytes = 0;
       std::cin >> work >> callers >> prefix >> keys >> value_bytes >> seconds;)
    measure({work, callers, records_of(prefix, keys, value_bytes)}, seconds, clients, options);
}
