#include "gateway/server/http/admin/layout.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "gateway/server/http/admin/node_channel.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "gateway/text/heal_text.hpp"
#include "messages/compat.hpp"
#include "topology/placement.hpp"
#include "topology/toml.hpp"

namespace dkv::http {

namespace {

constexpr std::array<const char*, 5> kServices = {"http", "rpc", "events", "peer", "watch"};

Result<std::vector<std::string>> addresses_of(const Parameters& parameters) {
  const std::string* host = parameters.find("host");
  if (host == nullptr)
    return Error{Errc::bad_request, "the parameter 'host' is missing; give the node's address"};
  ServicePorts ports{};
  for (std::size_t i = 0; i < kServices.size(); ++i) {
    const auto port = read_whole_number(parameters, kServices[i], UINT16_MAX);
    if (!port) return port.error();
    ports[i] = static_cast<std::uint16_t>(*port);
  }
  const std::string* clients = parameters.find("clients");
  return node_addresses(*host, clients != nullptr ? *clients : "", ports);
}

bool has_addresses(const Parameters& parameters) {
  const auto has = [&](const char* name) { return parameters.find(name) != nullptr; };
  return has("host") || has("clients") || has("move") || std::any_of(kServices.begin(), kServices.end(), has);
}

std::vector<std::string> split(std::string_view text) {
  std::vector<std::string> parts;
  for (std::size_t at = 0; at <= text.size();) {
    const std::size_t end = std::min(text.find(',', at), text.size());
    parts.emplace_back(text.substr(at, end - at));
    at = end + 1;
  }
  return parts;
}

Result<rpc::Control> read_action(rpc::ControlAction action, const Target& target, Parameters& parameters) {
  if (auto added = parameters.add(target.query, {"dry-run"}); !added) return added.error();
  return rpc::Control{action, "", ""};
}

/// PUT takes the duration from the parameter `name`, and DELETE clears it.
Result<rpc::Control> read_heal_setting(rpc::ControlAction action, const char* name, const Request& request,
                                       const Target& target, Parameters& parameters) {
  if (request.method == "DELETE") return read_action(action, target, parameters);
  if (auto added = parameters.add(target.query, {name, "dry-run"}); !added) return added.error();
  const std::string* text = parameters.find(name);
  if (text == nullptr)
    return Error{Errc::bad_request,
                 "the parameter '" + std::string(name) + "' is missing; give a duration, such as 10m"};
  const auto duration = read_duration(*text, kHealDelayRange);
  if (!duration) return duration.error();
  rpc::Control command{action, "", ""};
  compat::set_heal_ms(command, static_cast<std::uint64_t>(duration->count()));
  return command;
}

}  // namespace

Result<rpc::Control> read_node(const Request& request, const Target& target, const std::string& name,
                               Parameters& parameters) {
  rpc::Control command;
  command.node = name;
  if (request.method == "DELETE") {
    command.action = rpc::ControlAction::remove_node;
    if (auto added = parameters.add(target.query, {"fewer-copies", "dry-run"}); !added) return added.error();
    const auto fewer_will_do = read_confirmation(parameters, "fewer-copies");
    if (!fewer_will_do) return fewer_will_do.error();
    compat::set_allows_fewer_copies(command, *fewer_will_do);
    return command;
  }
  command.action = rpc::ControlAction::add_node;
  const auto added = parameters.add(
      target.query, {"host", "clients", "http", "rpc", "events", "peer", "watch", "zone", "move", "dry-run"});
  if (!added) return added.error();
  const std::string* zone = parameters.find("zone");
  if (zone != nullptr && !has_addresses(parameters)) {
    command.action = rpc::ControlAction::set_zone;
    compat::add_zone(command, *zone);
    return command;
  }
  const auto moves = read_confirmation(parameters, "move");
  if (!moves) return moves.error();
  if (*moves) command.action = rpc::ControlAction::move_node;
  auto addresses = addresses_of(parameters);
  if (!addresses) return addresses.error();
  command.names = std::move(*addresses);
  if (zone != nullptr) compat::add_zone(command, *zone);
  return command;
}

Result<rpc::Control> read_copy(const Request& request, const Target& target, const std::string& name,
                               Parameters& parameters) {
  const std::size_t slash = name.find('/');
  if (slash == std::string::npos) return Error{Errc::bad_request, "the path must be /v1/copies/SHARD/NODE"};
  rpc::Control command{rpc::ControlAction::add_copy, name.substr(0, slash), name.substr(slash + 1), {}, 0};
  const bool removes = request.method == "DELETE";
  const auto added = removes ? parameters.add(target.query, {"copies", "dry-run"})
                             : parameters.add(target.query, {"dry-run"});
  if (!added) return added.error();
  if (removes) {
    command.action = rpc::ControlAction::remove_copy;
    const auto copies = read_whole_number(parameters, "copies", UINT32_MAX);
    if (!copies) return copies.error();
    compat::set_min_copies(command, *copies);
  }
  return command;
}

/// With nodes, or with `auto` to have them chosen, the shard is to be added; else it is there, and is to have
/// another weight.
Result<rpc::Control> read_shard(const Request& request, const Target& target, const std::string& name,
                                Parameters& parameters) {
  rpc::Control command{rpc::ControlAction::remove_shard, name, "", {}, 0};
  const bool removes = request.method == "DELETE";
  const auto added =
      removes ? parameters.add(target.query, {"dry-run"})
              : parameters.add(target.query, {"nodes", "auto", "weight", "store", "fewer-copies", "dry-run"});
  if (!added) return added.error();
  if (removes) return command;
  const auto weight = read_whole_number(parameters, "weight", kMaxWeight);
  if (!weight) return weight.error();
  compat::set_weight(command, *weight);
  const std::string* nodes = parameters.find("nodes");
  const std::string* store = parameters.find("store");
  const auto chooses = read_confirmation(parameters, "auto");
  if (!chooses) return chooses.error();
  if (*chooses && nodes != nullptr) return Error{Errc::bad_request, "give only one of 'nodes' and 'auto'"};
  const bool adds = *chooses || nodes != nullptr;
  if (!adds && (*weight == 0 || store != nullptr)) {
    return Error{
        Errc::bad_request,
        "the parameter 'nodes' is missing; list the shard's nodes, primary first, or give auto=true"};
  }
  command.action = adds ? rpc::ControlAction::add_shard : rpc::ControlAction::weigh_shard;
  if (nodes != nullptr) command.names = split(*nodes);
  if (store != nullptr) compat::set_store_name(command, *store);
  return command;
}

Result<rpc::Control> read_rebalance(const Request&, const Target& target, const std::string&,
                                    Parameters& parameters) {
  const auto added = parameters.add(target.query, {"pause", "resume", "stop", "copies", "limit", "dry-run"});
  if (!added) return added.error();
  admin::RebalanceOptions options;
  const std::pair<const char*, bool*> flags[] = {{"pause", &options.pauses},
                                                 {"resume", &options.resumes},
                                                 {"stop", &options.stops},
                                                 {"copies", &options.moves_copies}};
  int chosen = 0;
  for (const auto& [name, flag] : flags) {
    const auto is_set = read_confirmation(parameters, name);
    if (!is_set) return is_set.error();
    *flag = *is_set;
    if (*is_set) ++chosen;
  }
  const auto mib = read_whole_number(parameters, "limit", UINT32_MAX);
  if (!mib) return mib.error();
  options.limit_mib = *mib;
  if (*mib > 0) ++chosen;
  if (chosen > 1)
    return Error{Errc::bad_request, "give only one of 'pause', 'resume', 'stop', 'copies' and 'limit'"};
  rpc::Control command{rpc::ControlAction::rebalance, "", ""};
  admin::apply_rebalance_options(options, command);
  return command;
}

Result<rpc::Control> read_keepers(const Request&, const Target& target, const std::string&,
                                  Parameters& parameters) {
  if (auto added = parameters.add(target.query, {"nodes", "dry-run"}); !added) return added.error();
  const std::string* nodes = parameters.find("nodes");
  if (nodes == nullptr)
    return Error{Errc::bad_request,
                 "the parameter 'nodes' is missing; list the keepers, such as delhi,mumbai,pune"};
  return rpc::Control{rpc::ControlAction::give_keepers, "", "", split(*nodes), 0};
}

Result<rpc::Control> read_min_in_sync(const Request& request, const Target& target, const std::string&,
                                      Parameters& parameters) {
  if (request.method == "DELETE") return read_action(rpc::ControlAction::set_min_in_sync, target, parameters);
  if (auto added = parameters.add(target.query, {"copies", "dry-run"}); !added) return added.error();
  const auto copies = read_whole_number(parameters, "copies", UINT32_MAX);
  if (!copies) return copies.error();
  if (*copies == 0)
    return Error{Errc::bad_request, "the parameter 'copies' is missing; give the number that a write needs"};
  rpc::Control command{rpc::ControlAction::set_min_in_sync, "", ""};
  compat::set_min_in_sync(command, *copies);
  return command;
}

Result<rpc::Control> read_compression(const Request& request, const Target& target, const std::string&,
                                      Parameters& parameters) {
  using enum rpc::ControlAction;
  return read_action(request.method == "DELETE" ? compression_off : compression_on, target, parameters);
}

Result<rpc::Control> read_heal(const Request& request, const Target& target, const std::string&,
                               Parameters& parameters) {
  return read_heal_setting(rpc::ControlAction::set_healing, "after", request, target, parameters);
}

Result<rpc::Control> read_heal_pause(const Request& request, const Target& target, const std::string&,
                                     Parameters& parameters) {
  return read_heal_setting(rpc::ControlAction::pause_healing, "for", request, target, parameters);
}

Result<rpc::Control> read_drain(const Request& request, const Target& target, const std::string& name,
                                Parameters& parameters) {
  if (auto added = parameters.add(target.query, {"dry-run"}); !added) return added.error();
  return rpc::Control{
      request.method == "DELETE" ? rpc::ControlAction::undrain_node : rpc::ControlAction::drain_node, "",
      name};
}

Answer change_layout(const Context& context, const Request& request, const Target& target, ReadLayout& read) {
  if (!request.body.empty()) return answer_to(no_body_expected());
  if (!context.name) return answer_to(context.name.error());
  Parameters parameters;
  auto command = read(request, target, *context.name, parameters);
  if (!command) return answer_to(command.error());
  const auto only_tells = read_flag(parameters, "dry-run");
  if (!only_tells) return answer_to(only_tells.error());
  command->only_tells = *only_tells;
  const auto allows_fewer_copies = read_confirmation(parameters, "fewer-copies");
  if (!allows_fewer_copies) return answer_to(allows_fewer_copies.error());
  NodeChannel channel(context);
  return outcome_answer(admin::change_layout(channel, *command, *allows_fewer_copies));
}

}  // namespace dkv::http
