// What is wrong on a node, as data.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dkv {

/// Something that an operator can do. It has at most one command.
struct AdviceStep {
  std::string text;  // a sentence, or the words before the command: "To finish, run:"
  std::vector<std::string>
      arguments{};              // of a `distrikv` command that contacts the cluster; none has a space
  std::string local_command{};  // a line for the shell, which works on a node's files
  bool may_lose_data = false;   // the command can lose acknowledged writes
  bool operator==(const AdviceStep&) const = default;
};

/// What a node tells people about a problem, in parts, so that no reader has to take a text apart. Each part
/// is a sentence, and needs no period.
struct Explanation {
  std::string what{};  // empty if nothing is wrong
  std::vector<std::string> details{};
  std::vector<AdviceStep> advice{};  // safest first
  bool operator==(const Explanation&) const = default;
};

/// A state that a node can see without asking another, and that begins and ends. The first three fields
/// identify it.
struct NodeCondition {
  std::string code;  // a name from gateway/common/diagnosis/finding_codes.cpp. A later release may add others
  std::string shard{};    // empty for the whole node
  std::string subject{};  // such as a file or a budget; may be empty
  std::string text{};     // for people. It may change while the condition lasts
  /// The parts of `text`, if that is one of NodeStatus::problems. Only with Request::with_explanations.
  std::optional<Explanation> explanation{};
  bool operator==(const NodeCondition&) const = default;
};

// The codes that actors use.
inline constexpr const char* kKeepersLostCode = "keepers_lost";
inline constexpr const char* kNodeProblemCode = "node_problem";

/// What a primary says of a replica that it holds back, or waits for.
struct SickReplica {
  std::string node;
  std::string text;
  bool is_slow = false;                      // held back for its speed, and not for a full disk
  std::optional<Explanation> explanation{};  // the parts of `text`; only with Request::with_explanations
  bool operator==(const SickReplica&) const = default;
};

/// The parts of MemberStatus::problem.
struct CopyProblem {
  std::string own{};  // about the copy itself; may be empty
  std::vector<SickReplica> replicas{};
  bool is_repair_blocked = false;
  bool lacks_room_for_repair = false;
  bool cannot_set_aside = false;             // so it cannot follow its primary
  bool hears_no_primary = false;             // a replica that is ready to follow one
  std::optional<Explanation> explanation{};  // the parts of `own`; only with Request::with_explanations

  /// Its text is empty if the primary says nothing of that node.
  SickReplica about(std::string_view node) const {
    const auto found = std::ranges::find(replicas, node, &SickReplica::node);
    return found == replicas.end() ? SickReplica{} : *found;
  }
  bool operator==(const CopyProblem&) const = default;
};

}  // namespace dkv
