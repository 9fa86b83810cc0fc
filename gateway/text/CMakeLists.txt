dkv_library(dkv_text
  SOURCES escaping.cpp operation_text.cpp time_text.cpp utf8.cpp
  USES dkv_messages dkv_topology PkgConfig::unistring)
