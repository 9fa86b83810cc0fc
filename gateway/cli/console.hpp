// Standard input, error reports, JSON output and exit codes, shared by all commands.
#pragma once

#include <cstdio>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

#include "messages/result.hpp"

namespace dkv::cli {

inline constexpr int kOk = 0;
inline constexpr int kNotFound = 1;  // or a condition failed
inline constexpr int kProblems = 1;  // `check` found damage
inline constexpr int kUsage = 2;
inline constexpr int kUnavailable = 3;
inline constexpr int kPartly = 4;  // `import` met invalid input after it had stored records

using Json = nlohmann::ordered_json;

/// Reads stdin to its end, or until the result exceeds `most_bytes`, which the caller must reject. Errors:
/// bad_request.
Result<std::string> read_stdin(std::size_t most_bytes);

/// Errors: io_error, which the parser reports when the command has returned.
Result<void> write_stdout(std::string_view bytes);

int exit_code_of(Errc code);

/// Replaces the current line of stderr, if that is a terminal. print() and print_escaped() erase it first.
void show_progress_line(const std::string& text);
void erase_progress_line();

/// Prints the text and a newline, with control characters other than newlines and tabs escaped. Use it for
/// all text that comes from a user, a node or a file.
void print_escaped(std::string_view text, std::FILE* stream = stdout);

/// Prints the error to stderr and, with `json`, also to stdout. Returns its exit code.
int report(const Error& error, bool json);

/// The exit code of a command's result. Reports an error.
int conclude(const Result<int>& result, bool json);

void print(const Json& json);

/// Prints `fields` with `json`, and otherwise `text` through print_escaped(). Returns kOk.
int print_answer(bool json, const Json& fields, const std::string& text);

/// Prints a result that is only text, or {"message": ...} with `json`. Returns kOk.
int print_message(const std::string& message, bool json);

/// Asks the user to type the name of a shard or cluster. `kind` says which.
bool is_confirmed(const char* kind, const std::string& name);

/// Prints a warning to stderr.
void warn(const std::string& text);

}  // namespace dkv::cli
