// Builds what a node says about its problems. The texts of a status are made here, from their parts.
//
// The command line of 0.9.0 gets only the text. It takes a sentence for advice if that starts with Check,
// Delete, Free, If, Or, Raise, Replace, Send or Start, so begin the first step with one of these words.
#pragma once

#include <string>

#include "messages/status.hpp"

namespace dkv {

/// All parts in one line.
std::string text_of(const Explanation& explanation);

NodeCondition explained_condition(std::string code, Explanation explanation, std::string subject = {});

/// Both problems as one. Either may be empty.
Explanation combined(Explanation first, const Explanation& second);

/// What set_problem() has stored. Empty if it was not called.
Explanation own_problem(const MemberStatus& copy);

/// Replaces what the copy says of itself, both the parts and the text.
void set_problem(MemberStatus& copy, Explanation problem);

/// Adds a problem after those that the copy has. An empty one changes nothing.
void add_problem(MemberStatus& copy, const Explanation& problem);

/// Leaves only the texts, for a client that has not asked for more.
void remove_explanations(NodeStatus& status);

}  // namespace dkv
