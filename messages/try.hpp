// DKV_TRY: takes the value of a Result, or returns its error. It follows Abseil's ASSIGN_OR_RETURN.
#pragma once

#include <utility>

#include "messages/result.hpp"

/// Evaluates an expression of type Result<T> once. If it failed, returns its Error from the enclosing
/// function. Otherwise moves its value to `target`, which is a declaration or an existing variable:
///
///     DKV_TRY(const std::string text, read_file(path));
///     DKV_TRY(options.port, parse_port(text));
///
/// It expands to several statements, so it needs braces after `if` or `for`, and a line of its own.
/// `target` must not contain a comma: use `auto` for a type that has one.
#define DKV_TRY(target, ...) DKV_TRY_WITH(DKV_TRY_NAME(__LINE__), target, __VA_ARGS__)

// NOLINTBEGIN(bugprone-macro-parentheses): a declaration cannot be in parentheses.
#define DKV_TRY_WITH(result, target, ...) \
  auto result = (__VA_ARGS__);            \
  if (!result) return result.error();     \
  target = *std::move(result)
// NOLINTEND(bugprone-macro-parentheses)

// The second step lets the preprocessor expand __LINE__ before it is pasted.
#define DKV_TRY_NAME(line) DKV_TRY_PASTE(line)
#define DKV_TRY_PASTE(line) dkv_try_result_##line
