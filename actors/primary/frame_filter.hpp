// Cuts a frame down to the events that a watcher has asked for.
#pragma once

#include <string>
#include <vector>

#include "messages/frame.hpp"

namespace dkv {

/// Appends a frame for each stretch of wanted events: writes of keys with one of `prefixes`, with their
/// content types and lease markers, and the start of an epoch. Events keep their positions. `prefixes` are
/// those of a ChangesRequest.
void append_wanted_events(const FrameView& frame, const std::vector<std::string>& prefixes,
                          std::string& frames);

}  // namespace dkv
