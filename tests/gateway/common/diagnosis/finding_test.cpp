// Findings on their own: their advised commands, their codes, and those that nodes report.
#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <tuple>

#include "gateway/common/diagnosis/diagnosis.hpp"
#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "messages/explanation.hpp"
#include "tests/paths.hpp"

namespace dkv {
namespace {

TEST(AdvisedCommands, QuoteTheirArgumentsAndTakeOptionsInEachStep) {
  const auto command = AdvisedCommand::for_cluster({"usage", "--", "-a b;"}).then({"status"});
  EXPECT_EQ(command.text(), "distrikv usage -- '-a b;' && distrikv status");
  EXPECT_EQ(command.text({"--node", "h:1"}),
            "distrikv usage --node h:1 -- '-a b;' && distrikv status --node h:1");
  EXPECT_EQ(AdvisedCommand::local({"distrikvd", "--node", "a"}).text({"--node", "h:1"}),
            "distrikvd --node a");
}

/// Each part has the words by which the text of 0.9.0 would mark another part.
Explanation misleading_words() {
  return {
      .what = "Check this. Free text: distrikv status",
      .details = {"If it lasts, nothing is lost"},
      .advice = {{"Mount the volumes"}, {"Then type", {"some-command", "s1"}, "", true}, {"That is all"}}};
}

void expect_parts_of_misleading_words(const Finding& finding, const std::vector<std::string>& details) {
  EXPECT_EQ(finding.what, "Check this. Free text: distrikv status.");
  EXPECT_EQ(details, std::vector<std::string>{"If it lasts, nothing is lost."});
  ASSERT_EQ(finding.actions.size(), 3U);
  EXPECT_EQ(finding.actions[0], Remedy{"Mount the volumes."});
  EXPECT_EQ(finding.actions[1].command.text({"--node", "h:1"}), "distrikv some-command s1 --node h:1");
  EXPECT_EQ(finding.actions[1].risk, Risk::data_loss);
  EXPECT_EQ(one_line(finding), text_of(misleading_words()));
}

TEST(ReportedProblems, TheWordsOfANodeDoNotChangeAFinding) {
  const Finding of_node = finding_from(explained_condition(kKeepersLostCode, misleading_words()));
  expect_parts_of_misleading_words(of_node, of_node.impact);

  MemberStatus copy;
  set_problem(copy, misleading_words());
  const Finding of_copy = finding_from(FindingCode::copy_problem, problem_of(copy));
  expect_parts_of_misleading_words(of_copy, of_copy.details);

  const Finding of_replica = finding_from(SickReplica{
      .node = "b", .text = "other words", .explanation = Explanation{"b is full", {}, {{"Make room"}}}});
  EXPECT_EQ(of_replica.what, "b is full.");
  EXPECT_EQ(of_replica.actions, std::vector{Remedy{"Make room."}});
}

TEST(ReportedProblems, EachCommandHasItsOwnRisk) {
  MemberStatus copy;
  add_problem(copy, {"leases fill the memory", {}, {{"To see them, run:", {"lease", "list"}}}});
  add_problem(copy, {"a snapshot is needed", {}, {{"Run:", {}, "distrikv salvage DIR", true}}});
  const Finding finding = finding_from(FindingCode::copy_damaged, problem_of(copy));
  ASSERT_EQ(finding.actions.size(), 2U);
  EXPECT_EQ(finding.actions[0].risk, Risk::none);
  EXPECT_EQ(finding.actions[1].risk, Risk::data_loss);
}

TEST(ReportedProblems, ASalvageThatAReleasedCopyAdvisesRisksData) {
  const std::string command = "distrikv salvage DATA_DIR --shard s --force --from COPY_OF_b";
  for (const char* rest : {"", ". Each COPY_OF is that node's data folder"}) {
    const CopyProblem problem{"this copy needs a snapshot. If there is no sound copy, run: " + command +
                              rest};
    const Finding finding = finding_from(FindingCode::copy_problem, problem);
    EXPECT_EQ(finding.actions.at(0).command.text(), command);
    EXPECT_EQ(finding.actions.at(0).risk, Risk::data_loss);
  }
}

TEST(ReportedProblems, ASecondProblemOfACopyDoesNotBuryTheCommandOfTheFirst) {
  MemberStatus copy;
  add_problem(copy, {"leases fill the memory", {}, {{"To see them, run:", {"lease", "list"}}}});
  add_problem(copy, {});
  add_problem(copy, {"reads fail"});
  EXPECT_EQ(copy.problem, "leases fill the memory; reads fail. To see them, run: distrikv lease list");
}

TEST(ReportedProblems, TheSafeAdviceOfANodeIsAStepBeforeItsCommand) {
  const Finding finding =
      finding_from(NodeCondition{.code = kKeepersLostCode,
                                 .text = "most keepers have started with empty or other data folders (b, c). "
                                         "The copies may be stale. Check the "
                                         "volumes. Only if they are lost, run: distrikv rebuild-keepers"});
  EXPECT_EQ(finding.impact, std::vector<std::string>{"The copies may be stale."});
  ASSERT_EQ(finding.actions.size(), 2U);
  EXPECT_EQ(finding.actions[0], Remedy{"Check the volumes."});
  EXPECT_EQ(finding.actions[1].risk, Risk::data_loss);
}

TEST(ReportedProblems, KeepTheirCodesAndTheirWords) {
  const std::tuple<std::string, FindingCode, std::string> cases[] = {
      {"old files are kept in /d/kept-1. They may hold records. To read it, run on that node: ",
       FindingCode::old_files_kept, "distrikv export --data /d/kept-1"},
      {"a shard continued without writes. Delete it later. To read it, run on that node: ",
       FindingCode::writes_set_aside, "distrikv export-set-aside /d/s.writes"},
      {"most keepers have started with empty or other data folders (a, b). Start all nodes and run: ",
       FindingCode::keepers_lost, "distrikv rebuild-keepers"},
      {"requests are being refused. Raise --memory.", FindingCode::node_problem, ""}};
  for (const auto& [text, code, command] : cases) {
    const Finding finding =
        finding_from(NodeCondition{.code = std::string(name_of(code)), .text = text + command});
    EXPECT_EQ(finding.code, code) << text;
    EXPECT_EQ(finding.actions.empty() ? "" : finding.actions.back().command.text(), command);
    EXPECT_EQ(one_line(finding), text + command);
  }
}

TEST(FindingCodes, TheManualListsEachUnderItsSeverity) {
  std::ifstream page(test::source_folder() + "/gateway/docs/findings.md");
  std::string line;
  std::multimap<std::string, std::string> listed;
  for (std::string severity; std::getline(page, line);) {
    if (line.starts_with("## ")) severity = static_cast<char>(line.at(3) - 'A' + 'a') + line.substr(4);
    if (line.starts_with("| `")) listed.emplace(line.substr(3, line.find('`', 3) - 3), severity);
  }
  std::multimap<std::string, std::string> known;
  for (const FindingKind& kind : finding_kinds()) known.emplace(kind.name, name_of(kind.severity));
  EXPECT_EQ(listed, known);
  EXPECT_EQ(known.size(), static_cast<std::size_t>(FindingCode::one_copy_writes) + 1) << "a code has no name";
}

}  // namespace
}  // namespace dkv
