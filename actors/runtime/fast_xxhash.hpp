// xxHash, for code that hashes long inputs. On x86-64 it then uses the widest instructions that the processor
// has, instead of SSE2. The hashes are the same.
//
// Not for the client library: its users may link xxHash statically, and Debian's archive lacks these
// functions.
#pragma once

#include <xxhash.h>

#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h>
#endif
