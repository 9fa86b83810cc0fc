#include "tests/e2e/cluster.hpp"

#include <arpa/inet.h>
#include <cstdio>
#include <cstdlib>
#include <gtest/gtest.h>
#include <random>
#include <regex>
#include <signal.h>
#include <stdexcept>
#include <unistd.h>

#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

/// The last part of the first such node's address: above those of all topology files.
constexpr std::size_t kFirstJoined = 100;

std::string with_network(std::string text, const std::string& network) {
  const std::string original = "127.0.0.";
  for (std::size_t at = text.find(original); at != std::string::npos;
       at = text.find(original, at + network.size())) {
    text.replace(at, original.size(), network);
  }
  return text;
}

std::string last_lines(const std::string& text, int count) {
  std::size_t at = text.size();
  while (count-- >= 0 && at != 0 && at != std::string::npos) at = text.rfind('\n', at - 1);
  return at == 0 || at == std::string::npos ? text : text.substr(at + 1);
}

/// Binds the address that tests/system/nodes.py binds too. The socket stays open until the process ends.
bool reserve_network(const std::string& network) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(7000);
  ::inet_pton(AF_INET, (network + "254").c_str(), &address.sin_addr);
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return true;
  ::close(fd);
  return false;
}

}  // namespace

std::string program(const std::string& name) { return test::programs_folder() + "/" + name; }

std::filesystem::path released_programs(const std::string& commit) {
  const std::filesystem::path source = test::source_folder();
  const std::filesystem::path built = source / "build/released" / commit;
  return std::filesystem::is_directory(built) ? built : source / "../shared/released" / commit;
}

std::string next_network() {
  std::random_device random;
  for (int attempt = 0; attempt < 100; ++attempt) {
    std::string network =
        "127." + std::to_string(1 + random() % 254) + "." + std::to_string(random() % 256) + ".";
    if (reserve_network(network)) return network;
  }
  throw std::runtime_error("no loopback network is free");
}

Layout layout_of(const std::filesystem::path& topology) {
  Layout layout = {with_network(read_file(topology), next_network()), {}};
  static const std::regex node("\\[\\[node\\]\\]\nname = \"(.+)\"\nhost = \"(.+)\"");
  for (std::sregex_iterator at(layout.topology.begin(), layout.topology.end(), node), end; at != end; ++at)
    layout.hosts[(*at)[1]] = (*at)[2];
  return layout;
}

Layout india() { return layout_of(test::source_folder() + "/topology/india.toml"); }

Layout city(const std::vector<std::string>& nodes, const std::vector<std::string>& keepers,
            const std::vector<std::string>& replicas) {
  const std::string network = next_network();
  Layout layout;
  layout.topology = "[cluster]\nname = \"city\"\nkeepers = " + nlohmann::json(keepers).dump() + "\n";
  int number = 2;
  for (const std::string& node : nodes) {
    layout.hosts[node] = network + std::to_string(number++);
    layout.topology += "[[node]]\nname = \"" + node + "\"\nhost = \"" + layout.hosts[node] + "\"\n";
  }
  layout.topology +=
      "[[shard]]\nname = \"delhi\"\nprimary = \"delhi\"\nreplicas = " + nlohmann::json(replicas).dump() +
      "\n";
  return layout;
}

Layout city() { return city(kCity, {"witness"}, {"delhi-replica"}); }

std::vector<std::string> all_nodes() {
  std::vector<std::string> names = kCities;
  for (const std::string& city : kCities) names.push_back(city + "-replica");
  return names;
}

std::uint64_t chosen_seed() {
  const char* given = std::getenv("DISTRIKV_SEED");
  return given != nullptr ? std::strtoull(given, nullptr, 10) : std::random_device{}();
}

Cluster::Cluster(Layout layout) : hosts_(std::move(layout.hosts)) {
  write_file(topology_file(), layout.topology);
  for (const auto& [node, host] : hosts_) std::filesystem::create_directories(data(node));
}

Cluster::~Cluster() {
  end_all();
  if (!testing::Test::HasFailure()) return;
  for (const auto& [node, host] : hosts_) {
    const std::string text = read_file(log(node));
    if (!text.empty())
      std::fprintf(stderr, "--- end of the log of %s\n%s\n", node.c_str(), last_lines(text, 25).c_str());
  }
}

std::vector<std::string> Cluster::command(const std::string& node) const {
  std::vector<std::string> command = launcher(node);
  const auto asked = asked_.find(node);
  const bool asks = asked != asked_.end();
  for (const std::string& argument : {node_program_, std::string(asks ? "--join" : "--topology"),
                                      asks ? asked->second : topology_file().string(), std::string("--node"),
                                      node, std::string("--data"), data(node).string()})
    command.push_back(argument);
  command.insert(command.end(), options_.begin(), options_.end());
  return command;
}

void Cluster::set_shard_key(const std::string& shard, const std::string& line) {
  std::string text = read_file(topology_file());
  const std::string name = "[[shard]]\nname = \"" + shard + "\"\n";
  const std::size_t at = text.find(name);
  if (at == std::string::npos) throw std::runtime_error("no shard " + shard + " in the topology file");
  write_file(topology_file(), text.insert(at + name.size(), line + "\n"));
}

void Cluster::start(const std::vector<std::string>& nodes) {
  for (const std::string& node : nodes) {
    const bool is_first_start = processes_.erase(node) == 0;
    if (is_first_start && !asked_.contains(node)) (void)run({node_program_, "--data", data(node), "--init"});
    processes_.emplace(node, Process(command(node), log(node)));
  }
}

bool Cluster::wait_until_ready(const std::vector<std::string>& nodes) {
  for (const std::string& node : nodes) {
    bool ready = false;
    eventually(kReadyTimeout, [&] {
      ready = HttpClient(2s).once(http(node), "GET", "/readyz").status == 200;
      return ready || !is_running(node);
    });
    if (!ready) {
      std::fprintf(stderr, "%s is not ready%s\n", node.c_str(), is_running(node) ? "" : ": it has ended");
      return false;
    }
  }
  return true;
}

bool Cluster::wait_until_level(const std::string& primary, const std::string& replica,
                               const std::string& shard) const {
  const std::uint64_t head = member_status(primary, shard).at("head");
  const bool level = eventually(kReadyTimeout, [&] {
    const nlohmann::json status = member_status(replica, shard);
    return status.at("ready") == true && status.at("commit") == head && status.at("durable") == head;
  });
  if (!level) std::fprintf(stderr, "%s is not level: %s\n", replica.c_str(), status(replica).dump(1).c_str());
  return level;
}

bool Cluster::start_and_wait(const std::vector<std::string>& nodes) {
  start(nodes);
  return wait_until_ready(nodes);
}

std::string Cluster::give_address(const std::string& node, const std::string& through) {
  const std::string& neighbour = hosts_.at(through);
  const std::string network = neighbour.substr(0, neighbour.rfind('.') + 1);
  ask_at_start(node, through);
  return hosts_[node] = network + std::to_string(kFirstJoined + asked_.size());
}

void Cluster::join(const std::string& node, const std::string& through) {
  const std::string host = give_address(node, through);
  std::filesystem::create_directories(data(node));
  std::vector<std::string> command = this->command(node);
  command.insert(command.end(), {"--host", host});
  processes_.erase(node);
  processes_.emplace(node, Process(command, log(node)));
}

void Cluster::kill(const std::string& node) { processes_.at(node).kill(); }

int Cluster::stop(const std::string& node) {
  Process& process = processes_.at(node);
  process.signal(SIGTERM);
  const int code = process.wait(10s).value_or(-1);
  process.kill();
  return code;
}

bool Cluster::is_running(const std::string& node) {
  const auto found = processes_.find(node);
  return found != processes_.end() && found->second.is_running();
}

void Cluster::wipe(const std::string& node) {
  std::filesystem::remove_all(data(node));
  std::filesystem::create_directories(data(node));
}

nlohmann::json Cluster::status(const std::string& node) const {
  const HttpResponse response = HttpClient().once(http(node), "GET", "/v1/status");
  if (response.status != 200) throw std::runtime_error(node + " gives no status: " + response.body);
  return nlohmann::json::parse(response.body);
}

nlohmann::json Cluster::member_status(const std::string& node) const {
  return status(node).at("members").at(0);
}

nlohmann::json Cluster::member_status(const std::string& node, const std::string& shard) const {
  const nlohmann::json all = status(node);
  for (const nlohmann::json& member : all.at("members")) {
    if (member.at("shard") == shard) return member;
  }
  throw std::runtime_error(node + " has no copy of " + shard);
}

std::string Cluster::wait_for_primary(const std::string& shard) {
  std::string primary;
  const bool found = eventually(kReadyTimeout, [&] {
    for (const auto& [node, host] : hosts_) {
      if (!is_running(node)) continue;
      const HttpResponse response = HttpClient(1s).once(http(node), "GET", "/v1/status");
      const auto answer = nlohmann::json::parse(response.body, nullptr, false);
      if (response.status != 200 || !answer.is_object()) continue;
      for (const nlohmann::json& member : answer.at("members")) {
        if (member.at("shard") == shard && member.at("role") == "primary" && member.at("ready") == true)
          primary = node;
      }
    }
    return !primary.empty();
  });
  if (!found) throw std::runtime_error("nobody leads shard " + shard);
  return primary;
}

std::string Cluster::endpoint(const std::string& node, int port) const {
  return hosts_.at(node) + ":" + std::to_string(port);
}

std::string key_of_shard(const std::string& endpoint, const std::string& shard, const std::string& prefix) {
  HttpClient client;
  for (int i = 0; i < 1000; ++i) {
    std::string key = prefix + std::to_string(i);
    const HttpResponse response = client.once(endpoint, "HEAD", kv_path(key));
    const auto owner = response.headers.find("x-shard");
    if (owner != response.headers.end() && owner->second == shard) return key;
  }
  throw std::runtime_error("no key of shard " + shard + " found through " + endpoint);
}

}  // namespace dkv::e2e
