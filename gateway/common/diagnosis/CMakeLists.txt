dkv_library(dkv_diagnosis
  SOURCES cluster_view.cpp measures/fill_progress.cpp measures/primary_spread.cpp findings/damage_findings.cpp diagnosis.cpp measures/moves.cpp findings/security_findings.cpp report.cpp failover_log.cpp cluster_monitor.cpp findings/zone_findings.cpp traffic.cpp
          findings/keeper_findings.cpp measures/histories.cpp findings/release_findings.cpp findings/restore_findings.cpp findings/slow_findings.cpp measures/ca_rotation.cpp findings/transaction_findings.cpp findings/quota_findings.cpp
          findings/heal_findings.cpp findings/node_findings.cpp findings/sick_findings.cpp measures/tolerance.cpp finding.cpp finding_codes.cpp findings/outage_findings.cpp findings/copy_findings.cpp
          findings/reported_conditions.cpp findings/texts_of_0_9_0.cpp findings/disk_findings.cpp measures/port_probe.cpp measures/write_risk.cpp
          advice/advised_command.cpp advice/down_nodes.cpp advice/folding.cpp advice/node_choice.cpp advice/outage_summary.cpp
  LINKS dkv_client
  USES dkv_planners dkv_json dkv_text nlohmann_json::nlohmann_json PkgConfig::fmt)
