dkv_library(dkv_text
  SOURCES escaping.cpp operation_text.cpp time_text.cpp utf8.cpp
    ../admin/quota_warnings.cpp # a library of its own would cost another compiler run
  USES dkv_messages dkv_topology PkgConfig::unistring)
