// Prometheus's text format, for the pages of metrics.
#pragma once

#include <string>

namespace dkv {

/// The two lines that precede the samples of a metric.
inline std::string metric_header(const std::string& name, const char* type, const char* help) {
  return "# HELP " + name + ' ' + help + "\n# TYPE " + name + ' ' + type + '\n';
}

}  // namespace dkv
