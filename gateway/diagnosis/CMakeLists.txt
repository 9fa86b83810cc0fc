dkv_library(dkv_diagnosis
  SOURCES cluster_view.cpp fill_progress.cpp primary_spread.cpp damage_findings.cpp diagnosis.cpp moves.cpp security_findings.cpp report.cpp failover_log.cpp cluster_monitor.cpp zone_findings.cpp traffic.cpp
          keeper_findings.cpp histories.cpp release_findings.cpp restore_findings.cpp slow_findings.cpp ca_rotation.cpp transaction_findings.cpp quota_findings.cpp
          heal_findings.cpp node_findings.cpp sick_findings.cpp tolerance.cpp finding.cpp finding_codes.cpp outage_findings.cpp copy_findings.cpp
          wire_problems.cpp reported_conditions.cpp disk_findings.cpp
          advised_command.cpp down_nodes.cpp folding.cpp node_choice.cpp outage_summary.cpp
  LINKS dkv_client
  USES dkv_planners dkv_json dkv_text nlohmann_json::nlohmann_json)
