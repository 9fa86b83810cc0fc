// A node of 0.9.0 sends each problem as one text. This is the only code that takes such a text apart, and it
// can go when clusters no longer upgrade from that release. Later nodes send the parts.
#pragma once

#include <string>

#include "messages/condition.hpp"

namespace dkv {

/// text_of() gives the same text back.
Explanation parse_problem_of_0_9_0(const std::string& text);

}  // namespace dkv
