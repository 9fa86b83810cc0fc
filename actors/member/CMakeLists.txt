dkv_library(dkv_member
  SOURCES member_actor.cpp election.cpp handover.cpp in_sync_set.cpp lease_grantor.cpp planned_stop.cpp survey_responder.cpp term.cpp
    copy_survey.cpp election_timer.cpp lease.cpp proposer.cpp surveyor.cpp compaction_requests.cpp repair.cpp source_check.cpp
    link_probe.cpp node_verdicts.cpp own_condition.cpp pace.cpp sick_policy.cpp
    damage_monitor.cpp leader_duties.cpp member_core.cpp member_status.cpp operator_commands.cpp peer_exchange.cpp
    register_listener.cpp request_gate.cpp role_switch.cpp tail_fetcher.cpp
  LINKS dkv_primary dkv_replica dkv_keeper)
