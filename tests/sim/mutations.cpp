#include "tests/sim/mutations.hpp"

#include "tests/sim/failover_scenarios.hpp"
#include "tests/sim/folder_run.hpp"
#include "tests/sim/layout_run.hpp"

namespace dkv::sim {

const std::vector<Mutation>& mutations() {
  static const std::vector<Mutation> kAll = {
      {"R1 all-ack", "commit does not wait for replicas",
       [](NodeOptions& o) { o.member_rules.all_ack = SafetyRule::disabled(); }, 2},
      {"R2 sync-first", "the primary counts what it has not synced",
       [](NodeOptions& o) { o.primary.sync_first = SafetyRule::disabled(); }, 17},
      {"R2 sync-first", "a replica acknowledges what it has not synced",
       [](NodeOptions& o) { o.replica_rules.sync_first = SafetyRule::disabled(); }, 0,
       "both-end-while-a-disk-is-slow"},
      {"R2 sync-first", "a keeper answers before its promise is on disk",
       [](NodeOptions& o) { o.register_rules.persist_promises = SafetyRule::disabled(); }, 0,
       "keeper-that-ends-when-it-has-accepted"},
      {"R3 align-first", "frames of a new epoch are taken without a pull in it",
       [](NodeOptions& o) { o.replica_rules.align_first = SafetyRule::disabled(); }, 5},
      {"R4 fence", "heartbeats of lower epochs are answered",
       [](NodeOptions& o) { o.member_rules.fence = SafetyRule::disabled(); }, 0,
       "deposed-primary-asks-again"},
      {"R5 cut-safe", "answers to other questions, and other processes, count",
       [](NodeOptions& o) { o.replica_rules.cut_safe = SafetyRule::disabled(); }, 0, "late-answer-to-a-pull"},
      {"R6 fresh-epoch", "a primary that restarts goes on in its epoch",
       [](NodeOptions& o) { o.member_rules.fresh_epoch = SafetyRule::disabled(); }, 1},
      {"R7 lease-all", "replies leave without a lease",
       [](NodeOptions& o) { o.member_rules.lease_all = SafetyRule::disabled(); }, 8},
      {"R8 lease-sent", "a lease counts from when its answer came",
       [](NodeOptions& o) { o.member_rules.lease_from_sending = SafetyRule::disabled(); }, 0, "slow-answers"},
      {"R9 grace", "the grace time is shorter than the lease", [](NodeOptions& o) { o.timing.grace = 700ms; },
       0, "isolated-primary"},
      {"R10 silence", "a taker answers heartbeats, and does not wait out its last answer",
       [](NodeOptions& o) { o.member_rules.silence = SafetyRule::disabled(); }, 0,
       "primary-heard-while-taking"},
      {"R11 read-at-start", "members are told before a round of their process's own",
       [](NodeOptions& o) { o.register_rules.read_at_start = SafetyRule::disabled(); }, 0,
       "change-of-an-earlier-process"},
      {"R12 exact-change", "a change is made whatever came meanwhile",
       [](NodeOptions& o) { o.register_rules.exact_change = SafetyRule::disabled(); }, 0,
       "change-made-from-an-old-state"},
      {"R12 exact-change", "less than a majority of keepers is enough",
       [](NodeOptions& o) { o.register_rules.need_majority = SafetyRule::disabled(); }, 4},
      {"R13 unknown-is-both", "who asks for a replica to be dropped no longer counts it",
       [](NodeOptions& o) { o.member_rules.unknown_is_both = SafetyRule::disabled(); }, 0,
       "isolated-primary"},
      {"R14 in-sync-only", "any copy takes over",
       [](NodeOptions& o) { o.member_rules.in_sync_only = SafetyRule::disabled(); }, 45},
      {"R15 count-first", "a replica is admitted without having been counted",
       [](NodeOptions& o) { o.member_rules.count_first = SafetyRule::disabled(); }, 0,
       "admitted-unknown-to-its-primary"},
      {"R16 stop-first", "who hands over goes on serving",
       [](NodeOptions& o) { o.member_rules.stop_first = SafetyRule::disabled(); }, 0, "hand-over-under-load"},
      {"R16 live heir", "a stopping primary hands over on the strength of an old lease",
       [](NodeOptions& o) { o.member_rules.live_heir = SafetyRule::disabled(); }, 0,
       "stop-beside-a-dead-replica"},
      {"R17 committed-only", "a replica shows what is on its own disk alone",
       [](NodeOptions& o) { o.replica_rules.committed_only = SafetyRule::disabled(); }, 1},
      {"R18 quiet", "who makes no progress gives leases, and goes on with heartbeats",
       [](NodeOptions& o) { o.member_rules.quiet = SafetyRule::disabled(); }, 0,
       "hanging-primary-makes-room"},
      {"R18 quiet", "a primary that crashes in a loop begins again at once",
       [](NodeOptions& o) { o.member_rules.let_go_first = SafetyRule::disabled(); }, 0, "crash-loop"},
      {"R19 once", "an outcome is forgotten at once", [](NodeOptions& o) { o.primary.keep_outcomes = 1ms; },
       1, nullptr, true},
      {"R19 once", "what was not done has no outcome",
       [](NodeOptions& o) { o.primary.outcomes_of_all = SafetyRule::disabled(); }, 3, nullptr, true},
      {"R19 once", "a restarted copy knows only the outcomes in its log",
       [](NodeOptions& o) { o.primary.stored_outcomes = SafetyRule::disabled(); }, 0,
       "retry-after-restart-is-recognized"},
      {"R27 release", "a release also drops the client's earlier outcomes",
       [](NodeOptions& o) { o.copy.exact_release = SafetyRule::disabled(); }, 1, nullptr, true},
      {"R27 release", "a checkpoint leaves out the held outcomes",
       [](NodeOptions& o) { o.copy.checkpoints_outcomes = SafetyRule::disabled(); }, 0,
       "held-outcome-survives-a-restart"},
      {"R27 release", "a snapshot leaves out the held outcomes",
       [](NodeOptions& o) { o.copy.exports_outcomes = SafetyRule::disabled(); }, 0,
       "held-outcome-is-in-a-snapshot"},
      {"R27 release", "a migration leaves out the held outcomes",
       [](NodeOptions& o) { o.copy.exports_outcomes = SafetyRule::disabled(); }, 0,
       "held-outcome-moves-with-its-slot"},
      {"R20 session", "a replica shows a session whatever it has",
       [](NodeOptions& o) { o.replica_rules.sessions_wait = SafetyRule::disabled(); }, 1, nullptr, true},
      {"R21 remember", "a lost register begins from the keepers alone, or the file",
       [](NodeOptions& o) { o.register_rules.ask_all_nodes = SafetyRule::disabled(); }, 0,
       "lost-register-waits-for-all-nodes"},
      {"R21 remember", "what a node remembers does not count against keepers with something older",
       [](NodeOptions& o) { o.register_rules.never_older = SafetyRule::disabled(); }, 203, nullptr, false,
       true},
      {"R22 vouched", "a restarted member leads by its own folder alone",
       [](NodeOptions& o) { o.member_rules.vouched_first = SafetyRule::disabled(); }, 1, nullptr, false,
       true},
      {"R22 vouched", "a copy that the register does not name leads beside one that has more",
       [](NodeOptions& o) { o.member_rules.contains_all = SafetyRule::disabled(); }, 0,
       "shorter-copy-waits-for-the-others"},
      {"R23 keep", "what is known to be committed is given up for a primary that lacks it",
       [](NodeOptions& o) { o.replica_rules.keep_committed = SafetyRule::disabled(); }, 0,
       "newer-copy-outlives-an-older-primary"},
      {"R24 one process", "what a replica's process before acknowledged counts for the next one",
       [](NodeOptions& o) { o.primary.ack_of_process = SafetyRule::disabled(); }, 0,
       "older-copy-acknowledges-anew"},
      {"R25 enough-copies", "writes are acknowledged after the last replica was dropped",
       [](NodeOptions& o) { o.primary.enough_copies = SafetyRule::disabled(); }, 0,
       "writes-stop-without-enough-copies"},
      {"R25 enough-copies", "slots move to a shard that has too few copies in sync",
       [](NodeOptions& o) { o.primary.enough_copies = SafetyRule::disabled(); }, 0,
       "slots-wait-for-enough-copies"},
      {"R26 connection-order", "a request overtakes one of its connection that waits for the disk",
       [](NodeOptions& o) { o.primary.connection_order = SafetyRule::disabled(); }, 0,
       "connection-keeps-its-order"},
      {"whole batches", "an atomic batch is cut into a frame for each of its writes",
       [](NodeOptions& o) { o.primary.whole_batches = SafetyRule::disabled(); }, 2},
      {"scans wait", "a page of a scan leaves before what it shows is committed",
       [](NodeOptions& o) { o.primary.scans_wait = SafetyRule::disabled(); }, 1},
      {"one clock", "each node goes by its own clock",
       [](NodeOptions& o) { o.shares_time = SafetyRule::disabled(); }, 2},
      {"no silent gap", "a replica appends what does not follow its last event",
       [](NodeOptions& o) { o.replica_rules.detect_gaps = SafetyRule::disabled(); }, 1},
      {"B9 raise-epochs", "the command is answered, and the epochs stay as they are",
       [](NodeOptions& o) { o.register_rules.raise_epochs = SafetyRule::disabled(); }, 0,
       "raised-epochs-lose-nothing"},
      {"C1 confirm-copies", "a copy is removed on the word of the topology alone",
       [](NodeOptions& o) { o.register_rules.confirm_copies = SafetyRule::disabled(); }, 6, nullptr, false,
       false, false, true},
      {"C2 keep-quorum", "a live keeper is replaced while another one is dead",
       [](NodeOptions& o) { o.register_rules.keep_quorum = SafetyRule::disabled(); }, 0,
       "dead-keeper-is-replaced-first"},
      {"C2 keep-quorum", "the same, and it has no casting vote",
       [](NodeOptions& o) {
         o.register_rules.keep_quorum = o.register_rules.casting_vote = SafetyRule::disabled();
       },
       2, nullptr, false, false, false, true},
      {"C3 casting-vote", "a keeper that is being replaced never votes",
       [](NodeOptions& o) { o.register_rules.casting_vote = SafetyRule::disabled(); }, 0,
       "half-accepted-keeper-change"},
      {"M1 exact-owner", "slots change their owner whatever state the giver is in",
       [](NodeOptions& o) { o.primary.moves.exact_change = SafetyRule::disabled(); }, 18},
      {"M2 hold-all", "the giver answers reads of what it holds",
       [](NodeOptions& o) { o.primary.moves.hold_all = SafetyRule::disabled(); }, 0, "slots-leave-unheard"},
      {"M3 no-timeout", "the giver goes on when it has waited for long",
       [](NodeOptions& o) { o.primary.moves.no_timeout = SafetyRule::disabled(); }, 26},
      {"M4 last-first", "the taker does not wait for the giver's last event",
       [](NodeOptions& o) { o.primary.moves.last_first = SafetyRule::disabled(); }, 5},
      {"M5 new-epoch", "the taker goes on in its epoch",
       [](NodeOptions& o) { o.primary.moves.new_epoch = SafetyRule::disabled(); }, 1},
      {"M6 owner-check", "a primary answers for slots that are not its shard's",
       [](NodeOptions& o) { o.primary.moves.owner_check = SafetyRule::disabled(); }, 8},
      {"M6 owner-check", "a replica answers for slots that its log or its topology does not give it",
       [](NodeOptions& o) { o.replica_rules.owner_check = SafetyRule::disabled(); }, 89, nullptr, true},
      {"M8 from-the-oldest", "what was copied first is followed from where the last record was copied",
       [](NodeOptions& o) { o.primary.moves.from_the_oldest = SafetyRule::disabled(); }, 8},
      {"M9 empty-first", "a copy begins on top of what was left of the slots",
       [](NodeOptions& o) { o.primary.moves.empty_first = SafetyRule::disabled(); }, 0,
       "slots-return-at-once"},
      {"M11 committed-only", "the giver tells what is not committed",
       [](NodeOptions& o) { o.primary.moves.committed_only = SafetyRule::disabled(); }, 0,
       "giver-is-cut-off"},
      {"M12 last-told",
       "watchers are told of a moved key before they have heard all that happened to it elsewhere",
       [](NodeOptions& o) { o.primary.moves.last_told = SafetyRule::disabled(); }, 1, nullptr, false, false,
       true},
      {"M13 same-placement", "the source answers a request after its move was stopped",
       [](NodeOptions& o) { o.primary.moves.same_placement = SafetyRule::disabled(); }, 0,
       "move-is-restarted"},
      {"M13 same-placement", "the same, in random runs",
       [](NodeOptions& o) { o.primary.moves.same_placement = SafetyRule::disabled(); }, 51},
      {"M14 owner-expires", "the destination expires records that it does not own yet",
       [](NodeOptions& o) { o.primary.moves.owner_expires = SafetyRule::disabled(); }, 0,
       "keys-expire-during-a-move"},
      {"M14 owner-expires", "the same, in random runs",
       [](NodeOptions& o) { o.primary.moves.owner_expires = SafetyRule::disabled(); }, 14, nullptr, false,
       false, true},
      {"M15 same-expiry", "a time to live counts from when the reply is read",
       [](NodeOptions& o) { o.primary.moves.same_expiry = SafetyRule::disabled(); }, 0,
       "destination-freezes"},
      {"M16 unseen-is-gap", "a watch skips a removed shard that it never saw",
       [](NodeOptions& o) { o.primary.moves.unseen_is_gap = SafetyRule::disabled(); }, 0,
       "paused-watch-misses-a-shard"},
      {"M16 unseen-is-gap", "the same, in random runs",
       [](NodeOptions& o) { o.primary.moves.unseen_is_gap = SafetyRule::disabled(); }, 10, nullptr, false,
       false, true, true},
      {"B1 nothing-revealed", "a check passes after a commit above the mark",
       [](NodeOptions& o) { o.primary.cuts.nothing_committed = SafetyRule::disabled(); }, 0,
       "mark-arrives-late"},
      {"B1 nothing-revealed", "a check passes after a local answer above the mark",
       [](NodeOptions& o) { o.primary.cuts.nothing_answered = SafetyRule::disabled(); }, 0,
       "mark-arrives-after-a-local-answer"},
      {.rule = "B2 marks-first",
       .what = "each shard is checked before the next is marked",
       .scenario = "mark-arrives-late",
       .backup_rule = &backup::Rules::marks_first},
      {"B3 current-primary", "a check passes without a lease",
       [](NodeOptions& o) { o.primary.cuts.leased = SafetyRule::disabled(); }, 0,
       "backup-asks-a-deposed-primary"},
      {"B3 current-primary", "a check passes under another topology",
       [](NodeOptions& o) { o.primary.cuts.same_topology = SafetyRule::disabled(); }, 0,
       "slots-move-between-cuts"},
      {.rule = "B4 whole-replay",
       .what = "the replay starts at the last chunk",
       .seed = 1,
       .backup_rule = &backup::Rules::from_first_chunk},
      {.rule = "B4 whole-replay",
       .what = "a mark may precede the last chunk",
       .scenario = "last-chunk-changes-meanwhile",
       .backup_rule = &backup::Rules::to_last_chunk},
      {.rule = "B5 in-the-log",
       .what = "the stored log need not contain the mark",
       .seed = 1,
       .backup_rule = &backup::Rules::log_has_mark},
      {.rule = "B5 in-the-log",
       .what = "the stored log need not contain a chunk's position",
       .scenario = "promotion-loses-a-chunk",
       .backup_rule = &backup::Rules::log_has_chunks},
      {.rule = "B6 same-version",
       .what = "a stub matches by its key alone",
       .scenario = "promotion-loses-a-record-of-the-base",
       .backup_rule = &backup::Rules::stub_version},
      {.rule = "B7 owner-of-cut",
       .what = "records of other shards' slots are restored",
       .scenario = "cut-during-a-stalled-move",
       .backup_rule = &backup::Rules::owner_of_cut},
  };
  return kAll;
}

namespace {
backup::Rules backup_rules_of(const Mutation& mutation) {
  backup::Rules rules;
  if (mutation.backup_rule != nullptr) rules.*mutation.backup_rule = SafetyRule::disabled();
  return rules;
}

std::optional<Noticed> by_seed(const Mutation& mutation, std::uint64_t seed) {
  FailoverOptions options;
  options.seed = seed;
  options.breaks = mutation.breaks;
  options.repeats = mutation.repeats;
  options.watches = mutation.watches;
  options.backups = mutation.backup_rule != nullptr;
  options.backup_rules = backup_rules_of(mutation);
  const FailoverResult result = mutation.folders  ? run_folders(options)
                                : mutation.layout ? run_layout(options)
                                                  : run_failover(options);
  if (result.violations.empty()) return std::nullopt;
  return Noticed{(mutation.folders  ? "--folders seed "
                  : mutation.layout ? "--layout seed "
                                    : "seed ") +
                     std::to_string(seed),
                 result.violations[0]};
}
}  // namespace

std::optional<Noticed> notice(const Mutation& mutation, std::uint64_t most_seeds) {
  if (mutation.scenario != nullptr) {
    const FailoverResult result =
        run_scenario(*find_scenario(mutation.scenario), mutation.breaks, backup_rules_of(mutation));
    if (result.violations.empty()) return std::nullopt;
    return Noticed{mutation.scenario, result.violations[0]};
  }
  if (auto noticed = by_seed(mutation, mutation.seed)) return noticed;
  for (std::uint64_t seed = 1; seed <= most_seeds; ++seed) {
    if (auto noticed = by_seed(mutation, seed)) return noticed;
  }
  return std::nullopt;
}

}  // namespace dkv::sim
