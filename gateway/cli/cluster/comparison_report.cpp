#include "gateway/cli/cluster/comparison_report.hpp"

#include <algorithm>
#include <array>
#include <cstdio>
#include <span>
#include <string_view>

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/shell_command.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/admin/repair.hpp"
#include "messages/reserved/kinds.hpp"

namespace dkv::cli {

namespace {

constexpr std::size_t kMaxPrintedFindings = 20;

const char* difference_name(KeyDifference::Kind kind) {
  return std::array{"missing", "extra", "changed"}.at(static_cast<std::size_t>(kind));
}

std::string with_noun(std::uint64_t count, const char* one, const char* many) {
  return std::to_string(count) + ' ' + (count == 1 ? one : many);
}

std::span<const CopyFindings> replica_findings(const ShardFindings& shard) {
  return std::span(shard.copies).subspan(1);
}

// ---- repairs

struct RepairAdvice {
  std::string text{};  // empty: nothing needs repair
  std::vector<std::string> commands{};
};

/// Two or more replicas all differ from the primary, and agree with each other.
bool outvote_primary(std::span<const CopyFindings> replicas) {
  return replicas.size() > 1 && std::ranges::all_of(replicas, [&](const CopyFindings& replica) {
           return replica.difference_count > 0 && replica.problem.empty() &&
                  replica.hash == replicas.front().hash;
         });
}

RepairAdvice advise_repair(const ShardFindings& shard, const GlobalOptions& options) {
  if (std::ranges::none_of(shard.copies, &CopyFindings::is_bad)) return {};
  const CopyFindings& primary = shard.copies.front();
  const auto replicas = replica_findings(shard);
  const auto repair = [&](const CopyFindings& copy) {
    return cluster_command("verify " + shard.name + " --repair " + copy.node, options);
  };
  if (std::ranges::all_of(shard.copies, &CopyFindings::is_damaged)) {
    std::vector<std::string> others;
    others.reserve(replicas.size());
    for (const CopyFindings& replica : replicas) others.push_back(replica.node);
    return {"Every copy is damaged. Stop the shard's nodes, and on " + primary.node +
            " run: " + salvage_advice(shard.name, others)};
  }
  if (std::ranges::any_of(shard.copies, &CopyFindings::is_damaged)) {
    return {
        "A damaged copy is normally rebuilt automatically from a sound in-sync one. distrikv status shows "
        "the repair, or what prevents it. Then verify again."};
  }
  if (!primary.problem.empty()) return {"Verify again when the primary can be read."};
  if (outvote_primary(replicas)) {
    return {"The replicas agree with each other. To replace the primary's data with theirs, run:",
            {cluster_command("failover " + shard.name + " --to " + replicas.front().node, options) + " && " +
             repair(primary)}};
  }
  RepairAdvice advice{"If the primary's data is correct, repair with:"};
  for (const CopyFindings& replica : replicas) {
    if (replica.is_bad()) advice.commands.push_back(repair(replica));
  }
  return advice;
}

// ---- text

void print_found_key(const char* what, const std::string& key) {
  const std::string note = is_reserved(key) ? std::string(" (") + traits_of_key(key).description + ")" : "";
  std::printf("    %-8s %s%s\n", what, printable(key).c_str(), note.c_str());
}

void print_unnamed_count(std::uint64_t count) {
  if (count > kMaxPrintedFindings)
    std::printf("    and %s more\n", std::to_string(count - kMaxPrintedFindings).c_str());
}

void print_copy_findings(const CopyFindings& copy, bool is_primary) {
  std::vector<std::string> facts;
  if (copy.difference_count > 0)
    facts.push_back(with_noun(copy.difference_count, "key differs", "keys differ"));
  if (!copy.damaged.empty())
    facts.push_back(with_noun(copy.damaged.size(), "record is damaged", "records are damaged"));
  if (copy.damaged.empty() && !copy.damage.empty() && copy.damage != copy.problem)
    facts.push_back("damaged: " + copy.damage);
  if (!copy.problem.empty())
    facts.push_back((copy.is_bad() ? "the rest is not compared: " : "not compared: ") + copy.problem);
  if (facts.empty()) facts.emplace_back(is_primary ? "all records are readable" : "equal");
  print_escaped((is_primary ? "  primary " : "  replica ") + copy.node + ": " + list(facts));
  for (std::size_t i = 0; i < std::min(copy.differences.size(), kMaxPrintedFindings); ++i)
    print_found_key(difference_name(copy.differences[i].kind), copy.differences[i].key);
  print_unnamed_count(copy.difference_count);
  std::size_t printed = 0;
  for (const std::string& key : copy.damaged) {
    if (++printed <= kMaxPrintedFindings) print_found_key("damaged", key);
  }
  print_unnamed_count(copy.damaged.size());
}

// ---- JSON

Json found_key_json(const char* what, const std::string& key) {
  Json json;
  set_bytes(json, "key", key);
  json["kind"] = what;
  return json;
}

Json copy_findings_json(const CopyFindings& copy, bool is_primary) {
  const char* result = copy.is_damaged()           ? "damaged"
                       : copy.difference_count > 0 ? "different"
                       : !copy.problem.empty()     ? "not_compared"
                                                   : "ok";
  Json json{{"node", copy.node}, {"role", is_primary ? "primary" : "replica"}, {"result", result}};
  if (!copy.problem.empty()) json["problem"] = copy.problem;
  if (!copy.damage.empty()) json["damage"] = copy.damage;
  json["different_keys"] = copy.difference_count;
  json["damaged_keys"] = copy.damaged.size();
  Json keys = Json::array();
  for (const KeyDifference& difference : copy.differences)
    keys.push_back(found_key_json(difference_name(difference.kind), difference.key));
  for (const std::string& key : copy.damaged) {
    if (keys.size() < copy.differences.size() + CopyFindings::kMaxNamedKeys)
      keys.push_back(found_key_json("damaged", key));
  }
  json["findings"] = std::move(keys);
  return json;
}

Json shard_findings_json(const ShardFindings& shard, const GlobalOptions& options) {
  Json json{{"name", shard.name}, {"keys", shard.keys}, {"bytes", shard.bytes}};
  for (const CopyFindings& copy : shard.copies)
    json["copies"].push_back(copy_findings_json(copy, &copy == &shard.copies.front()));
  json["repair"] = advise_repair(shard, options).commands;
  return json;
}

}  // namespace

void print_findings(const ShardFindings& shard, const GlobalOptions& options) {
  std::printf("shard %s: %s, %s\n", shard.name.c_str(), with_noun(shard.keys, "key", "keys").c_str(),
              format_size(shard.bytes).c_str());
  for (const CopyFindings& copy : shard.copies) print_copy_findings(copy, &copy == &shard.copies.front());
  if (shard.copies.size() == 1) std::puts("  no replica to compare");
  const RepairAdvice advice = advise_repair(shard, options);
  if (!advice.text.empty()) std::printf("  %s\n", advice.text.c_str());
  for (const std::string& command : advice.commands) std::printf("    %s\n", command.c_str());
  std::fflush(stdout);
}

int conclude_findings(const std::vector<ShardFindings>& shards, const GlobalOptions& options) {
  std::uint64_t replicas = 0;
  std::uint64_t bad = 0;
  std::uint64_t unread = 0;
  for (const ShardFindings& shard : shards) {
    replicas += shard.copies.size() - 1;
    for (const CopyFindings& copy : shard.copies) {
      if (!copy.is_sound()) ++(copy.is_bad() ? bad : unread);
    }
  }
  const int code = bad > 0 ? kProblems : unread > 0 ? kUnavailable : kOk;
  if (options.json) {
    Json json{{"ok", code == kOk}, {"shards", Json::array()}};
    for (const ShardFindings& shard : shards) json["shards"].push_back(shard_findings_json(shard, options));
    print(json);
    return code;
  }
  std::vector<std::string> facts;
  if (bad > 0) facts.push_back(with_noun(bad, "copy differs or is damaged", "copies differ or are damaged"));
  if (unread > 0) facts.push_back(with_noun(unread, "copy", "copies") + " could not be compared");
  if (facts.empty())
    facts.push_back("All is well: " + with_noun(replicas, "replica", "replicas") + " compared");
  std::printf("%s.\n", list(facts).c_str());
  return code;
}

}  // namespace dkv::cli
