dkv_library(dkv_diagnosis
  SOURCES cluster_view.cpp diagnosis.cpp moves.cpp security_findings.cpp
  LINKS dkv_client)
