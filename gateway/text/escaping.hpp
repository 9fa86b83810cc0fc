// Makes text from users and nodes safe to show. A control character is one that a terminal acts on instead of
// showing it: C0, DEL, C1, the line and paragraph separators, and bidirectional embeddings and overrides.
#pragma once

#include <string>
#include <string_view>

namespace dkv {

/// Writes control characters as \n, \t, \r or \xNN, except the ASCII ones in `kept`. If the text is not
/// UTF-8, every byte above ASCII is escaped too.
std::string escape_controls(std::string_view text, std::string_view kept = {});

/// As bash's $'...', on one line.
std::string bash_quoted(std::string_view bytes);

/// One word of a command line, in quotes if it needs them.
std::string quoted_for_shell(std::string_view word);

/// Writes the control characters that JSON allows in strings as \uNNNN. The result is the same JSON value.
/// REQUIRES: `json` is UTF-8.
std::string escape_json_controls(std::string_view json);

/// A label of Prometheus's text format. `value` may be any text: one malformed label would fail the whole
/// scrape.
std::string escaped_label(const std::string& name, const std::string& value);

}  // namespace dkv
