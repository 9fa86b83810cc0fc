// One thing that an operator should know about a cluster, as data. The terminal, a pipe, JSON and the
// dashboard each format it last. Programs read the code and the subject, and never the sentences.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/advice/advised_command.hpp"
#include "gateway/common/diagnosis/finding_codes.hpp"

namespace dkv {

/// What a finding is about. A copy has both a node and a shard, and the whole cluster has nothing.
struct FindingSubject {
  std::string node{};
  std::string shard{};
  std::string user{};
  std::optional<std::string> quota{};  // its prefix
  bool operator==(const FindingSubject&) const = default;
};

/// The safest comes first.
enum class Risk : std::uint8_t {
  none,
  lasting,    ///< it removes something, or weakens a guarantee
  data_loss,  ///< it can lose acknowledged writes
};

/// Something that the operator can do.
struct Remedy {
  std::string text;          // a sentence, or the words before the command: "To finish, run:"
  AdvisedCommand command{};  // works as written, apart from placeholders in capitals and "..."
  std::string note{};        // a clause about the command, shown in parentheses
  Risk risk = Risk::none;
  bool operator==(const Remedy&) const = default;
};

/// The failure that explains a finding. Findings with the same cause are shown as one (folding.hpp).
struct Cause {
  std::string node;  // a running node that has a problem of its own
  std::string
      shared{};  // or else a name for something that several findings are about, such as a certificate
  /// All nodes that are down, and the loss of the keepers' majority.
  static Cause outage() { return {}; }
  auto operator<=>(const Cause&) const = default;
};

/// Each text is a short sentence with its period. A part that has nothing to say stays empty.
struct Finding {
  FindingCode code;
  FindingSubject subject{};
  std::string what{};                    // what is wrong
  std::vector<std::string> details{};    // further symptoms
  std::vector<std::string> impact{};     // what it means for the data and the requests
  std::vector<std::string> automatic{};  // what the cluster will do by itself, or why it will not
  std::vector<Remedy> actions{};         // safest first
  std::optional<Cause> cause{};          // only if the finding ends together with it

  Severity severity() const { return severity_of(code); }
  /// Whether it makes the cluster unhealthy.
  bool is_problem() const { return severity() <= Severity::problem; }
  bool operator==(const Finding&) const = default;
};

using Findings = std::vector<Finding>;

/// Adds the parts of `other` that `finding` lacks, and its `what` as a detail. Keeps the safest action first.
void absorb(Finding& finding, const Finding& other);

/// All parts in one line, for pipes and for the lists of sentences in JSON.
std::string one_line(const Finding& finding);

/// The worst first, and otherwise in the same order.
Findings by_severity(Findings findings);

/// Capitalizes a text, unless it may begin with a name.
std::string as_sentence(std::string text);

/// Ends the last sentence of `text`, and appends another. Either may be empty.
void append_sentence(std::string& text, const std::string& sentence);

}  // namespace dkv
