#include "gateway/cli/command_index.hpp"

#include <algorithm>
#include <sstream>
#include <utility>

#include "gateway/text/edit_distance.hpp"

namespace dkv::cli {

namespace {

/// As in gateway/docs/cli.md. Shell completion and the man page look for headings that end in "commands".
constexpr std::pair<const char*, const char*> kHelpSections[] = {
    {"Key commands",
     "get set del ttl touch incr batch scan count del-all usage watch import export lock lease queue"},
    {"Cluster commands",
     "status slow top topology node shard rebalance heal failover min-in-sync quota compact compression "
     "dev"},
    {"Security commands", "credentials user"},
    {"Backup and recovery commands",
     "backup restore restore-lost undo history verify check export-set-aside"},
    {"Dangerous commands", "recover salvage promote rebuild-keepers"},
};

constexpr std::pair<std::string_view, std::string_view> kCommandSynonyms[] = {
    {"put", "set"},   {"delete", "del"}, {"delete", "remove"},  {"remove", "del"},   {"rm", "del"},
    {"rm", "remove"}, {"del", "remove"}, {"list", "scan"},      {"ls", "scan"},      {"ls", "list"},
    {"keys", "scan"}, {"create", "add"}, {"increment", "incr"}, {"expire", "touch"}, {"health", "status"},
};

}  // namespace

IndexEntry index_entry_of(std::string_view name) {
  std::size_t rank = 0;
  for (const auto& [heading, names] : kHelpSections) {
    std::istringstream words(names);
    for (std::string word; words >> word; ++rank) {
      if (word == name) return {rank, heading};
    }
  }
  return {rank, "Other commands"};
}

std::string suggest_command(std::string_view word, const std::vector<std::string>& names) {
  for (const auto& [synonym, name] : kCommandSynonyms) {
    if (synonym == word && std::ranges::find(names, name) != names.end()) return std::string(name);
  }
  std::string best;
  std::size_t limit = word.size() <= 4 ? 2 : 3;  // two edits turn most short words into each other
  for (const std::string& name : names) {
    if (const std::size_t distance = edit_distance(word, name); distance < limit) {
      best = name;
      limit = distance;
    }
  }
  return best;
}

}  // namespace dkv::cli
