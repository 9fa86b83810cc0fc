#include "gateway/cli/outcome_view.hpp"

#include "gateway/common/admin/layout.hpp"

namespace dkv::cli {

std::string print_remarks(const admin::Outcome& outcome) {
  std::string message = outcome.message;
  for (const admin::Warning& warning : outcome.warnings) {
    if (warning.code == admin::kNothingRemoved) {
      message = warning.message;  // instead of "done"
    } else {
      warn(warning.message);
    }
  }
  for (const std::string& note : outcome.notes) print_escaped(note, stderr);
  return message;
}

int print_outcome(const admin::Outcome& outcome, bool json, Json fields) {
  const std::string message = print_remarks(outcome);
  fields["message"] = message;
  for (const admin::Warning& warning : outcome.warnings)
    fields["warnings"].push_back({{"code", warning.code}, {"message", warning.message}});
  return print_answer(json, fields, message);
}

}  // namespace dkv::cli
