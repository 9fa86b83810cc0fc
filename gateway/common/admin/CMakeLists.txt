dkv_library(dkv_admin
  SOURCES layout.cpp layout_warnings.cpp lease_operator.cpp quota_warnings.cpp quotas.cpp users.cpp
  LINKS dkv_messages dkv_topology
  USES dkv_client dkv_planners dkv_text)
