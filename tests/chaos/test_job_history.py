"""The checks of job queues accept what faults may cause, and find each broken promise."""

import unittest

from job_history import (EFFECTS, ENDINGS, FINISHERS, HOLD_S, JOBS, LOOP_EFFECTS, ORDERS, OWN_ERROR, TRIES, Call, history_problems, loop_problems,
                         state_problems)

BASE = JOBS + "{mail}.queue/"
READY = {f"{BASE}ready/1": "j"}
ORDER = {ORDERS + "j": "j"}


def call(kind, at, try_number=0, outcome="ok", **fields):
    return Call(kind, "j", try_number, outcome=outcome, **{"claim": try_number, "invoked": at, "returned": at + 0.1, **fields})


def finish(at, try_number, outcome="ok"):
    return call("finish", at, try_number, outcome, has_writes=True)


def effect(try_number, count=1):
    return {EFFECTS + "j": str(count), FINISHERS + "j": str(try_number)}


def dead(error, job="j"):
    return {f"{BASE}dead/1": job, f"{BASE}errors/1": f"17 1 {error}"}


def of_queue(kind, at, outcome="ok", queue=""):
    return Call(kind, queue=queue, outcome=outcome, invoked=at, returned=at + 0.1)


DEAD = dead("its hold ended")
ADD, FIRST, SECOND = call("add", 0), call("take", 1, 1), call("take", 10, 2)


class Checks(unittest.TestCase):
    def expect(self, problems, words=None):
        if words:
            self.assertIn(words, "\n".join(problems))
        else:
            self.assertEqual(problems, [])

    def test_a_paused_worker_is_overtaken(self):
        history = [ADD, FIRST, SECOND, finish(11, 1, "refused"), finish(12, 2), finish(13, 2, "refused")]
        self.expect(history_problems(history) + state_problems(history, effect(2)))

    def test_an_acknowledged_job_must_stay_until_it_is_finished(self):
        for history in [ADD], [call("add", 0, outcome="unknown"), FIRST], [ADD, FIRST, finish(2, 1, "unknown")]:
            self.expect(state_problems(history, {}), "j was lost")
            for state in READY, DEAD:
                self.expect(state_problems(history, state))
        self.expect(state_problems([ADD, FIRST, call("finish", 2, 1, "unknown")], {}))
        self.expect(state_problems([ADD, FIRST, call("finish", 2, 1, "refused")], {}), "j was lost")

    def test_an_add_with_an_unknown_outcome_is_whole_or_absent(self):
        history = [call("add", 0, outcome="unknown", has_writes=True)]
        for state, words in ({}, None), (ORDER | READY, None), (ORDER, "j was lost"), (READY, "without its order"):
            self.expect(state_problems(history, state), words)

    def test_a_refused_add_leaves_nothing(self):
        refused = call("add", 0, outcome="refused")
        for history in [], [refused]:
            self.expect(state_problems(history, READY), "add was refused or never sent")
        self.expect(history_problems([refused, FIRST]), "never added")

    def test_a_resent_add_makes_one_job(self):
        self.expect(history_problems([call("add", 0, id="a"), call("add", 1, id="b")]), "several ids")
        self.expect(state_problems([ADD], READY | {f"{BASE}later/2": "j"}), "stored several times")
        self.expect(state_problems([ADD, FIRST, call("finish", 2, 1)], READY), "still in ready/")

    def test_a_hold_may_end_a_second_early_and_no_more(self):
        self.expect(history_problems([ADD, FIRST, call("take", HOLD_S, 2)]))
        self.expect(history_problems([ADD, FIRST, call("take", HOLD_S - 0.3, 2)]), "retaken 1.2 s before")

    def test_a_hold_begins_after_the_add_and_a_slow_take_is_not_early(self):
        waiting = call("take", 0, 1, returned=20.2)
        self.expect(history_problems([call("add", 20), waiting, call("take", 21, 2)]), "retaken")
        self.expect(history_problems([ADD, FIRST, call("take", 1.5, 2, returned=10)]))

    def test_only_an_acknowledged_extension_must_last(self):
        for outcome, words in ("ok", "retaken"), ("unknown", None), ("refused", None):
            self.expect(history_problems([ADD, FIRST, call("extend", 9, 1, outcome), SECOND]), words)

    def test_a_job_that_may_have_been_given_back_can_be_retaken(self):
        for at, outcome, words in (1.2, "ok", None), (1.2, "unknown", None), (1.2, "refused", "retaken"), (5, "unknown", "retaken"):
            self.expect(history_problems([ADD, FIRST, call("give back", at, 1, outcome), call("take", 1.5, 2)]), words)

    def test_tries_rise_within_their_limit(self):
        self.expect(history_problems([ADD, FIRST, call("take", 10, 1)]), "got try 1 after try 1")
        self.expect(history_problems([ADD, FIRST, call("take", 10, 1, claim=2)]), "got try 1 after try 1")
        self.expect(history_problems([ADD, SECOND, call("take", 20, 1)]), "got try 1 after try 2")
        self.expect(history_problems([ADD, call("take", 1, TRIES + 1)]), f"of {TRIES}")

    def test_only_the_newest_receipt_finishes(self):
        for at in 2, 11:
            self.expect(history_problems([ADD, FIRST, SECOND, finish(at, 1)]), "finished by try 1, but also got try 2")
        self.expect(state_problems([ADD, FIRST, SECOND, finish(11, 1, "unknown")], effect(1)), "effect of claim 1, but also got try 2")
        self.expect(history_problems([ADD, FIRST, finish(100, 1)]))

    def test_an_ended_receipt_does_nothing(self):
        for kind in "extend", "finish", *ENDINGS:
            for end in SECOND, *(call(ending, 2, 1) for ending in ENDINGS):
                self.expect(history_problems([ADD, FIRST, end, call(kind, 11, 1)]), f"ended receipt of try 1 to {kind}")

    def test_each_effect_happens_once(self):
        history = [ADD, FIRST, finish(2, 1)]
        for state, words in (effect(1, 2), "took effect 2 times"), ({}, "without its effect"), (effect(1) | DEAD, "still in dead/"):
            self.expect(state_problems(history, state), words)
        self.expect(state_problems([ADD, FIRST, finish(2, 1, "refused")], effect(1)), "finish was refused or never sent")

    def test_a_finish_leaves_no_keys(self):
        for folder in "holds", "tries":
            self.expect(state_problems([ADD, FIRST, finish(2, 1)], effect(1) | {f"{BASE}{folder}/1": ""}), "has no job")
            self.expect(state_problems([ADD, FIRST], READY | {f"{BASE}{folder}/1": ""}))

    def test_a_restored_point_has_the_jobs_of_its_time(self):
        history = [call("add", 5), call("take", 10, 1), finish(15, 1)]
        for state, right in ({}, 2), (READY, 12), (effect(1), 20):
            for at in 2, 12, 20:
                self.assertEqual(bool(state_problems(history, state, at, at + 1)), at != right, (state, at))
            self.expect(state_problems(history, state, 2, 20))

    def test_a_snooze_uses_no_try(self):
        for outcome, at, number, words in (("ok", 2.5, 1, None), ("unknown", 2.5, 1, None), ("unknown", 2.5, 2, None),
                                           ("refused", 9, 1, "got try 1 after try 1"), ("ok", 2.5, 2, "got try 2 instead of 1 after its snooze"),
                                           ("ok", 2 + HOLD_S, 2, None), ("ok", 2 + HOLD_S, 3, "got try 3 instead of 1")):
            self.expect(history_problems([ADD, FIRST, call("snooze", 2, 1, outcome), call("take", at, number, claim=2)]), words)
        self.expect(history_problems([ADD, SECOND, call("snooze", 11, 2), call("take", 12, 1, claim=3)]), "got try 1 after try 2")

    def test_a_job_that_was_set_aside_returns_only_by_a_revival_and_with_all_tries(self):
        history = [ADD, SECOND, call("set aside", 11, 2, text="why")]
        for revived_at, outcome, number, words in ((11.2, "ok", 1, None), (1, "unknown", 1, None), (11.2, "ok", 3, "got try 3 instead of 1"),
                                                   (11.2, "refused", 3, "had set it aside"), (1, "ok", 3, "had set it aside"),
                                                   (20, "ok", 3, "had set it aside")):
            revival = call("revive", revived_at, outcome=outcome, text="why")
            self.expect(history_problems([*history, revival, call("take", 11.5, number, claim=3)]), words)

    def test_a_dead_job_has_its_error(self):
        mine, bare = OWN_ERROR + "1", {f"{BASE}dead/1": "j"}
        for outcome, state, words in (("ok", dead(mine), None), ("unknown", dead(mine), None), ("unknown", DEAD, None), ("ok", DEAD, "instead of"),
                                      ("refused", dead(mine), "nobody gave it"), ("unknown", bare, "without an error"),
                                      ("unknown", READY | {f"{BASE}errors/1": "17 1 old"}, "errors/1 has no job")):
            self.expect(state_problems([ADD, FIRST, call("set aside", 2, 1, outcome, text=mine)], state), words)
        self.expect(state_problems([ADD, FIRST, call("set aside", 2, 1, text=mine), call("revive", 3)], DEAD))
        for text, words in (mine, None), ("", "without an error"), (OWN_ERROR + "2", "nobody gave it"):
            self.expect(history_problems([ADD, FIRST, call("set aside", 2, 1, text=mine), call("revive", 3, text=text)]), words)

    def test_no_job_is_taken_while_a_pause_is_certain(self):
        pause, resume, words = of_queue("pause", 5), of_queue("resume", 15), "j was taken while"
        for calls, expected in (([pause, resume], words), ([pause], words), ([pause, of_queue("resume", 7, "refused")], words),
                                ([of_queue("resume", 1), pause], words), ([pause, of_queue("resume", 7, queue="other")], words),
                                ([of_queue("pause", 5, "unknown")], None), ([of_queue("pause", 5, queue="other")], None),
                                ([of_queue("resume", 1, "unknown"), pause], None), ([pause, of_queue("resume", 10.05)], None),
                                ([of_queue("pause", 9.95), resume], None)):
            self.expect(history_problems([ADD, *calls, SECOND]), expected)
        waiting = call("take", 1, 1, returned=9)
        self.expect(history_problems([ADD, pause, waiting, resume]))
        self.expect(history_problems([call("add", 8), pause, waiting, resume]), words)

    def test_a_job_is_cancelled_or_finished_but_never_both(self) -> None:
        for cancelled, finished, words in ("ok", "ok", "both cancelled and finished"), ("ok", "refused", None), ("unknown", "ok", None), ("missing", "ok", None):
            self.expect(history_problems([ADD, FIRST, call("cancel", 10, outcome=cancelled), finish(10, 1, finished)]), words)
        history = [ADD, FIRST, call("cancel", 10), finish(10, 1, "unknown")]
        self.expect(state_problems(history, effect(1)), "was cancelled, but has the effect")
        self.expect(state_problems(history, {}))

    def test_only_a_cancel_that_may_have_worked_removes_a_job(self) -> None:
        for outcome, state, words in (("ok", {}, None), ("ok", READY, "still in ready/"), ("unknown", {}, None), ("unknown", READY, None),
                                      ("refused", {}, "j was lost"), ("missing", {}, "j was lost"), ("missing", DEAD, "still in dead/")):
            self.expect(state_problems([ADD, call("cancel", 5, outcome=outcome)], state), words)
        self.expect(state_problems([ADD, call("start", 5)], {}), "j was lost")
        for state, at, words in (READY, 2, None), ({}, 2, "j was lost"), (READY, 9, "still in ready/"):
            self.expect(state_problems([ADD, call("cancel", 5)], state, at, at + 1), words)

    def test_a_held_job_is_not_cancelled_and_a_cancelled_one_stays_gone(self) -> None:
        for calls, words in (([FIRST, call("cancel", 1)], "before the hold of try 1 ended"), ([FIRST, call("cancel", 1 + HOLD_S)], None),
                             ([FIRST, call("give back", 1.2, 1), call("cancel", 1.5)], None), ([call("cancel", 5), SECOND], "a later take"),
                             ([call("cancel", 5), call("start", 6)], "a later start"), ([call("cancel", 5)] * 2, "cancelled 2 times")):
            self.expect(history_problems([ADD, *calls]), words)

    def test_a_search_misses_only_a_job_that_is_gone(self) -> None:
        miss, unknown = call("start", 5, outcome="missing"), call("cancel", 4, outcome="unknown")
        for calls, words in ([miss], "nobody had finished or cancelled"), ([unknown, miss], None), ([unknown, miss, SECOND], "a later take"):
            self.expect(history_problems([ADD, *calls]), words)

    def test_the_loops_lose_no_job_and_repeat_no_effect(self):
        for job, is_acknowledged, returned, state, words in (
                ("j finish=key", True, set(), {LOOP_EFFECTS + "j": "1"}, None), ("j finish=key", True, {"j"}, {}, "j was lost"),
                ("j finish=key", False, set(), {}, None), ("j finish=key", False, {"j"}, {}, "j was lost"),
                ("j finish=key", False, set(), {LOOP_EFFECTS + "j": "2"}, "took effect 2 times"),
                ("j", True, {"j"}, {}, None), ("j", True, set(), {}, "j was lost"), ("j", True, {"j"}, DEAD, "still in dead/"),
                ("j", False, set(), READY, None), ("j", True, {"j"}, {f"{BASE}tries/1": "1"}, "has no job"),
                ("j permanent=j", True, set(), dead("Error: j", "j permanent=j"), None), ("j permanent=j", True, set(), {}, "j was lost"),
                ("j permanent=j", True, set(), dead("other", "j permanent=j"), "with its error")):
            self.expect(loop_problems({job: is_acknowledged}, returned, state), words)
