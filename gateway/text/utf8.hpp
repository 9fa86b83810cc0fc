// The test that decides whether bytes are shown as text. It uses libunistring, which clients do not link.
#pragma once

#include <string_view>

namespace dkv {

/// By RFC 3629: no overlong forms, no surrogates and nothing above U+10FFFF. JSON can hold exactly such text.
bool is_utf8(std::string_view text);

}  // namespace dkv
