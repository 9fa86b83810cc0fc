// The C++ application of ../clients.py: distrikv-calls FORM HOST:PORT,...
// Each caller is a thread with a client of its own.
#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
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

bool get_all(dkv::Client& client, const Records& records, std::size_t /*at*/) {
  std::vector<dkv::Operation> gets;
  gets.reserve(records.keys.size());
  for (const std::string& key : records.keys) gets.push_back({.key = key, .value = {}});
  return std::ranges::equal(client.execute(gets), records.values, {}, &dkv::OperationResult::value);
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

/// Returns whether the result was right.
using Call = std::function<bool(dkv::Client&, const Records&, std::size_t at)>;

Call call_of(const std::string& work) {
  const std::map<std::string, Call> calls{
      {"get", [](auto& client, auto& all,
                 auto at) { return must(client.get(all.keys[at]))->value == all.values[at]; }},
      {"put",
       [](auto& client, auto& all, auto at) { return bool(must(client.put(all.keys[at], all.values[at]))); }},
      {"increment",
       [](auto& client, auto& all, auto at) { return bool(must(client.increment(all.keys[at]))); }},
      {"lock", [](auto& client, auto& all,
                  auto at) { return bool(must(must(client.lock(all.keys[at]))->release())); }},
      {"batch", get_all},
      {"transaction", transact},
      {"scan", scan}};
  return calls.at(work);
}

void measure(const Call& call, const Records& records, std::deque<dkv::Client>& clients, double seconds) {
  std::atomic<std::size_t> calls = 0;
  const std::clock_t cpu = std::clock();
  const auto start = Clock::now();
  const auto elapsed = [&] { return std::chrono::duration<double>(Clock::now() - start).count(); };
  const auto repeat = [&](std::size_t caller) {
    for (std::size_t at = caller; at == caller || elapsed() < seconds; at += clients.size(), ++calls)
      if (!call(clients[caller], records, at % records.keys.size())) fail("wrong result");
  };
  std::vector<std::jthread> threads;
  threads.reserve(clients.size());
  for (std::size_t caller = 0; caller < clients.size(); ++caller) threads.emplace_back(repeat, caller);
  threads.clear();
  std::cout << R"({"calls": )" << calls << R"(, "seconds": )" << elapsed() << R"(, "cpu_seconds": )"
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
       std::cin >> work >> callers >> prefix >> keys >> value_bytes >> seconds;) {
    while (clients.size() > callers) clients.pop_back();
    while (clients.size() < callers) clients.emplace_back(options);
    measure(call_of(work), records_of(prefix, keys, value_bytes), clients, seconds);
  }
}
