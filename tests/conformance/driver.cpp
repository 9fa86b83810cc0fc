// The C++ client behind lines of JSON, for run.py: a batch, as POST /v1/batch takes it, beside which there
// may be "once", a name, and "session", whether it is of this process's session; or {"scan": {...}}, or
// {"remove_all": {...}}. A line of answer for each. coordination_driver.hpp has more lines.
//
// {"transact": TIMEOUT_MS} is answered with {"run": true} each time that the function starts, and at last
// with
// {} or an error. The function takes the lines of step(), and all others too, until {"return": SUCCEEDS}.
#include <cstdio>
#include <iostream>

#include "gateway/client/client.hpp"
#include "gateway/common/json/batch.hpp"
#include "gateway/common/json/scan_page.hpp"
#include "gateway/text/json_bytes.hpp"
#include "tests/conformance/coordination_driver.hpp"

namespace dkv {
namespace {

std::string error_line(const Error& error) {
  return nlohmann::json{{"error", {{"code", name_of(error.code)}, {"message", error.message}}}}.dump() + "\n";
}

template <class Options>
void take_range(nlohmann::json& json, Options& options) {
  for (const auto& [name, field] :
       {std::pair{"prefix", &options.prefix}, {"start", &options.start}, {"end", &options.end}})
    *field = take_bytes(json, name)->value_or("");
}

std::string remove_all(Client& client, nlohmann::json& json) {
  RemoveOptions options;
  take_range(json, options);
  options.with_queues = json.value("with_queues", false);
  RemovedKeys all;
  do {
    const auto done = client.remove_all(options);
    if (!done) return error_line(done.error());
    all.removed += done->removed;
    for (const std::string& name : done->spared_queues) all.spared_queues.push_back(name);
    options.cursor = done->cursor;
  } while (!options.cursor.empty());
  return http::removed_json(all);
}

std::string scan(Client& client, nlohmann::json& json) {
  ScanOptions options;
  take_range(json, options);
  options.delimiter = take_bytes(json, "delimiter")->value_or("");
  options.count_only = json.value("count", false);
  options.reverse = json.value("reverse", false);
  options.limit = json.value("limit", options.limit);
  ScanResult all;
  do {
    auto page = client.scan(options);
    if (!page) return error_line(page.error());
    for (rpc::ScanItem& item : page->items) all.items.push_back(std::move(item));
    all.count += page->count;
    options.cursor = page->cursor;
  } while (!options.cursor.empty());
  return options.count_only ? http::count_json(all) : http::page_json(all, false);
}

std::string batch(Client& client, nlohmann::json& json, const std::shared_ptr<Session>& session) {
  const std::string once = json.value("once", "");
  const bool is_of_session = json.value("session", false);
  json.erase("once");
  json.erase("session");
  auto request = http::read_batch(json.dump());
  if (!request) return error_line(request.error());
  if (!once.empty()) http::set_once(*request, OnceId::of(once));
  const auto results = client.execute_request(*request, is_of_session ? session : nullptr);
  return http::batch_json(request->operations, results);
}

std::string decoded(const nlohmann::json& text) { return from_base64(text.get<std::string>()).value(); }

/// One call of the transaction. Nothing if the line is none.
std::optional<std::string> step(Transaction& transaction, const nlohmann::json& json) {
  nlohmann::json answer = nlohmann::json::object();
  if (json.contains("get_many")) {
    std::vector<std::string> keys;
    for (const auto& key : json["get_many"]) keys.push_back(decoded(key));
    const auto values = transaction.get_many(keys);
    if (!values) return error_line(values.error());
    for (const auto& value : *values)
      answer["values"].push_back(value ? nlohmann::json(to_base64(*value)) : nullptr);
  } else if (json.contains("scan_prefix")) {
    const auto records = transaction.scan(decoded(json["scan_prefix"]));
    if (!records) return error_line(records.error());
    answer["records"] = nlohmann::json::array();
    for (const auto& [key, value] : *records)
      answer["records"].push_back(nlohmann::json::array({to_base64(key), to_base64(value)}));
  } else if (json.contains("put")) {
    transaction.put(decoded(json["put"][0]), decoded(json["put"][1]));
  } else if (json.contains("remove")) {
    transaction.remove(decoded(json["remove"]));
  } else if (json.contains("add")) {
    const auto request = http::read_batch(json["add"].get<std::string>());
    if (!request) return error_line(request.error());
    for (const Operation& operation : request->operations) transaction.add(operation);
  } else {
    return std::nullopt;
  }
  return answer.dump() + "\n";
}

void print_answer(const std::string& line) {
  std::fputs(line.c_str(), stdout);
  std::fflush(stdout);
}

/// Answers lines until the input ends, or until the function of `transaction` is to return.
Result<void> serve(Client& client, const std::shared_ptr<Session>& session, CoordinationDriver& coordination,
                   Transaction* transaction) {
  const auto function = [&](Transaction& begun) {
    print_answer("{\"run\":true}\n");
    return serve(client, session, coordination, &begun);
  };
  for (std::string line; std::getline(std::cin, line);) {
    auto json = nlohmann::json::parse(line, nullptr, false);
    const auto is = [&](const char* what) { return json.is_object() && json.contains(what); };
    if (is("return") && json["return"] == true) return {};
    if (is("return")) break;
    if (is("transact")) {
      const auto done = client.transact(function, {}, std::chrono::milliseconds(json["transact"].get<int>()));
      print_answer(done ? "{}\n" : error_line(done.error()));
    } else if (const auto answer = transaction != nullptr ? step(*transaction, json) : std::nullopt) {
      print_answer(*answer);
    } else if (const auto done = coordination.answer(json); !done || !done->is_null()) {
      print_answer(done ? done->dump() + "\n" : error_line(done.error()));
    } else {
      print_answer(is("scan")         ? scan(client, json["scan"])
                   : is("remove_all") ? remove_all(client, json["remove_all"])
                                      : batch(client, json, session));
    }
  }
  return Error{Errc::internal, "the function failed"};
}

}  // namespace
}  // namespace dkv

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  dkv::Client client({.seeds = {argv[1]}});
  dkv::CoordinationDriver coordination(client);
  static_cast<void>(dkv::serve(client, std::make_shared<dkv::Session>(), coordination, nullptr));
  return 0;
}
