// Links only if the client's libraries are position-independent.
#include "gateway/client/client.hpp"

extern "C" bool has_key(const char* seed, const char* key) {
  return dkv::Client({.seeds = {seed}}).get(key).has_value();
}
