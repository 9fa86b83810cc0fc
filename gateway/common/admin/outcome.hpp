// The result of a change of users, quotas or the layout.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace dkv::admin {

/// Something that the operator may not expect of a change that has succeeded.
struct Warning {
  std::string_view code;  // a literal; programs match it
  std::string message;    // one line, with control characters escaped
};

using Warnings = std::vector<Warning>;

struct Outcome {
  std::string message;
  Warnings warnings{};
  std::vector<std::string> notes{};  // routine remarks for a person, such as what goes on in the background
};

}  // namespace dkv::admin
