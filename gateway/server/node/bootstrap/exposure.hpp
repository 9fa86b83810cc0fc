// Keeps a node without credentials off the network, unless --insecure allows that or its data folder has
// served that way before. The folder's file `exposure` says "closed" until it has, and "open" from then on.
//
// A used folder without a readable record may be open: releases before 0.9.0 kept none, and they could listen
// on any address without leaving a trace.
#pragma once

#include <string>

#include "gateway/server/node/options.hpp"
#include "messages/result.hpp"

namespace dkv {

/// Whether no node has served from this folder. A first start that was interrupted leaves it so, even if it
/// has written node.json.
bool is_new_folder(const std::string& data);

/// Whether the node must not listen beyond loopback.
bool is_confined_to_loopback(const DaemonOptions& options);

/// Whether a node of 0.9.0 or later has served from this folder.
bool has_exposure_record(const std::string& data);

/// Call it with the folder's lock, before the node serves. `is_open`: beyond loopback, and without
/// authentication. A folder that has been open stays so.
Result<void> record_exposure(const std::string& data, bool is_open);

/// Errors: bad_request, if a new node would start without credentials because their environment variable is
/// empty or misspelt.
Result<void> check_credentials_variable(const DaemonOptions& options);

}  // namespace dkv
