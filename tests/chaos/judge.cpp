// Reads the history of a chaos run from standard input and checks that it is linearizable. Each line is one
// operation as JSON (see History in history.py). Prints the violations and exits with 1 if there are any.
#include <iostream>
#include <nlohmann/json.hpp>

#include "tests/linearizability/check.hpp"

namespace dkv::linear {
namespace {

Position read_version(const nlohmann::json& json) { return {Epoch{json.at(0)}, Seq{json.at(1)}}; }

Condition read_condition(const nlohmann::json& json) {
  if (json.is_null()) return {};
  if (json.is_array()) return {Condition::Kind::version, read_version(json)};
  return {json == "exists" ? Condition::Kind::exists : Condition::Kind::missing, {}};
}

Operation read_operation(const nlohmann::json& json) {
  Operation operation = asked(json.at("client"), json.at("op").get<OpCode>(), json.at("key"),
                              json.at("value"), Time(json.at("invoked").get<std::int64_t>()));
  operation.condition = read_condition(json.at("condition"));
  operation.amount = json.at("by");
  OperationResult result;
  result.code = json.at("code").get<Errc>();
  result.value = json.at("found");
  result.created = json.at("created") == true;
  const nlohmann::json& version = json.at("version");
  if (!version.is_null()) result.version = read_version(version);
  answered(operation, result, !json.at("created").is_null(), Time(json.at("returned").get<std::int64_t>()));
  if (version.is_null() && result.code == Errc::ok) operation.version.reset();  // an HTTP DELETE has no ETag
  return operation;
}

}  // namespace
}  // namespace dkv::linear

int main() {
  dkv::linear::History history;
  for (std::string line; std::getline(std::cin, line);)
    history.push_back(dkv::linear::read_operation(nlohmann::json::parse(line)));
  const dkv::linear::Judgement judgement = dkv::linear::check(history);
  std::cout << judgement.text();
  return judgement.ok() ? 0 : 1;
}
