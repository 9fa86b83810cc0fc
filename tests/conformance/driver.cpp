// The C++ client behind lines of JSON, for run.py: a batch, as POST /v1/batch takes it, beside which there
// may be "once", a name, and "session", whether it is of this process's session; or {"scan": {...}}, or
// {"remove_all": {...}}. A line of answer for each.
#include <cstdio>
#include <iostream>

#include "gateway/client/client.hpp"
#include "gateway/http/kv/batch.hpp"
#include "gateway/http/kv/scan.hpp"
#include "gateway/json_bytes.hpp"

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
  RemovedKeys all;
  do {
    const auto done = client.remove_all(options);
    if (!done) return error_line(done.error());
    all.removed += done->removed;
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

}  // namespace
}  // namespace dkv

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  dkv::Client client({.seeds = {argv[1]}});
  const auto session = std::make_shared<dkv::Session>();
  for (std::string line; std::getline(std::cin, line);) {
    auto json = nlohmann::json::parse(line, nullptr, false);
    const auto is = [&](const char* what) { return json.is_object() && json.contains(what); };
    const std::string answer = is("scan")         ? dkv::scan(client, json["scan"])
                               : is("remove_all") ? dkv::remove_all(client, json["remove_all"])
                                                  : dkv::batch(client, json, session);
    std::fputs(answer.c_str(), stdout);
    std::fflush(stdout);
  }
  return 0;
}
