// Forwards to the new location.
#pragma once

#include "messages/reserved/values.hpp"
