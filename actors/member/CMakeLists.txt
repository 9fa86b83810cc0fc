dkv_library(dkv_member
  SOURCES member_actor.cpp in_sync_set.cpp lease_grantor.cpp term.cpp election_timer.cpp lease.cpp compaction_requests.cpp
    pace.cpp damage_monitor.cpp member_core.cpp peer_exchange.cpp request_gate.cpp leader_duties.cpp sick_policy.cpp
  COMPILED_WITH dkv_node_actors copy_survey.cpp election.cpp handover.cpp link_probe.cpp member_status.cpp
    node_verdicts.cpp operator_commands.cpp own_condition.cpp planned_stop.cpp proposer.cpp register_listener.cpp repair.cpp
    role_switch.cpp source_check.cpp survey_responder.cpp surveyor.cpp tail_fetcher.cpp
  LINKS dkv_primary dkv_replica dkv_keeper)
