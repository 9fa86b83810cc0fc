"""Decides from a failed test's output whether the gate may run it again.

A lost write has no fixed message: any comparison with stored data can show one. So a failure is final if its assertion
involves stored data, or if it compares values that are not clearly the cluster's own state.
"""

import dataclasses
import re

from assertions import assertion_at, functions_called_by

# Anywhere in the output, also in a node's log. Both harnesses print the first text.
FINAL_OUTPUT = {
    "a crash": r"crashed with signal|distri-kv: assertion failed|; aborting|terminate called|Segmentation fault|core dumped"
               r"|Fatal Python error|^\s*(panic|fatal error): |died with <Signals\.SIG(SEGV|ABRT|BUS|ILL|FPE|SYS)"
               r"|AssertionError: (-(4|6|7|8|11|31)|13[24569]|159) != ",
    "a sanitizer's report": r"(Address|Thread|Leak|UndefinedBehavior)Sanitizer|: runtime error: |WARNING: DATA RACE"}
CHECKER = re.compile(r"lineariz|serializab|linear::|judge|verdict|checker|[\"'](verify|check)[\"']|verify\(|keys? differ", re.IGNORECASE)
# In the source of an assertion: a read of keys, or a name for what was read or written.
READS = re.compile(r"/v1/(kv|files|batch|scan|watch)|/get\?|kv_path|\.delete\("
                   r"|(?<![a-z])(get|mget|scan|restored|exists|export|increment|incr|transact|transaction|batch|watch"
                   r"|read(?!_text|_bytes|_file|line)|reads|values?|records?|contents?|stored|written|writes|acknowledged|keys?|counter|balances?"
                   r"|history|events?|lost|loses|kept|intact|whole|survive[sd]?)(?![a-z])")
# In a function that the assertion calls. Those also use words such as "key" and "get" for other things.
READING_CALL = re.compile(r"/v1/(kv|files|batch|scan|watch)|/get\?|kv_path|[\"'](get|mget|scan|export)[\"']|client\w*(\(\))?(\.|->)(get|scan|exists|batch)")
COMPARES = re.compile(r"assert\w*(Equal|Is|Less|Greater)|(EXPECT|ASSERT)_(STR)?(EQ|NE|LT|LE|GT|GE)|[=!<>]=| [<>] "
                      # A search compares too, unless it is in an error message.
                      r"|\A(?!(?s:.*)stderr)(?s:.*)(assert(Not)?(In|Regex)\(|^(?!.*\bfor\b).* in |\.(contains|count|starts_?with|ends_?with)\()")
CLUSTER_STATE = re.compile(r"(?<![a-z])(status|returncode|code|wait|poll|stop|running|put|primary|role|placement|topology|shards|in_sync|keepers"
                           r"|metric|log|findings|problems|notices|warnings|alerts|firing)(?![a-z])")
# In a message: missing or wrong data.
WRONG_DATA = re.compile(r"(?i:\b(lost|loses|acknowledged|is gone|not found(?! in ))\b)|\b404\b|KeyError|NotFound|not_found|(AssertionError:|!=) b['\"]")
# A test ran a program of Go, Node or Python whose own assertion failed. Its source is not known here.
FOREIGN_ASSERTION = re.compile(r"^\s*(--- FAIL|not ok |Traceback |FAILED \()|ERR_ASSERTION", re.MULTILINE)
# The store gave no answer, so it gave no wrong one.
NO_ANSWER = re.compile(r"\A(?:[\w.]+\.)?(Unavailable|Overloaded|UnknownOutcome|TimeoutError|TimeoutExpired|Connection\w+Error|BrokenPipeError"
                       r"|RemoteDisconnected)\b|\AAssertionError: (503|504) != 2")

UNITTEST = re.compile(r"^={70}\n(?:FAIL|ERROR): \S+ \(([\w.]+)\)(.*?)(?=^={70}$|^-{70}\nRan |\Z)", re.MULTILINE | re.DOTALL)
CHAIN = re.compile(r"^(?:During handling of the above|The above exception was).*\n\nTraceback .*\n", re.MULTILINE)
CLOSING_LINE = re.compile(r"^FAILED \(.*\)$|^ *\d+ FAILED TESTS?$", re.MULTILINE)
FRAME = re.compile(r'^ *(?:\| +)?File "(.+)", line (\d+), in .*\n(?: {4}.*\n)*', re.MULTILINE)
GOOGLETEST = re.compile(r"^(?:unknown file|(\S+):(\d+)): Failure\n(.*?)(?=^\[ |^--- end of the log|^\S+:\d+: Failure$|\Z)", re.MULTILINE | re.DOTALL)


@dataclasses.dataclass
class Failure:
    case: str  # the id of a unittest case or class; empty for GoogleTest
    places: list[tuple[str, int]]  # the files and lines of its traceback
    message: str

    def why_final(self) -> str | None:
        assertions = [statements for place in self.places if (statements := assertion_at(*place))]
        source = "\n".join(statement for statements in assertions for statement in statements)
        if CHECKER.search(source + self.message):
            return "a checker's verdict"
        compares_data = any(COMPARES.search(statement) and not CLUSTER_STATE.search(statement) for statement, *_ in assertions)
        has_only_no_answer = NO_ANSWER.search(self.message) and "\nAssertionError" not in self.message  # later in a chain
        calls_a_read = any(READING_CALL.search(function) for place in self.places for function in functions_called_by(*place))
        involves_data = (compares_data or calls_a_read or READS.search(source)) and not has_only_no_answer
        if involves_data or WRONG_DATA.search(self.message) or FOREIGN_ASSERTION.search(self.message):
            return "possibly a lost write"
        return None


def unittest_failures(output: str) -> list[Failure]:
    failures = []
    for case, text in UNITTEST.findall(output):
        # With several exceptions in a chain, the last one may only be a consequence.
        messages = [part.strip() for part in FRAME.split(CHAIN.sub("", text))[3::3] if part.strip()]
        failures.append(Failure(case, [(file, int(line)) for file, line in FRAME.findall(text)], "\n".join(messages) or text))
    return failures


def googletest_failures(output: str) -> list[Failure]:
    return [Failure("", [(file, int(line))] if file else [], message) for file, line, message in GOOGLETEST.findall(output)]


def why_final(output: str, failures: list[Failure]) -> str | None:
    """None if the test may run again."""
    for reason, pattern in FINAL_OUTPUT.items():
        if re.search(pattern, output, re.MULTILINE):
            return reason
    if not failures or not CLOSING_LINE.search(output):
        return "a checker's verdict, a crash or a hang"
    if len(CLOSING_LINE.findall(output)) > 1:  # of a program that the test ran
        return "possibly a lost write"
    return next(filter(None, map(Failure.why_final, failures)), None)
