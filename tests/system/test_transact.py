"""transact() of the Python, asyncio and C++ clients, side by side on real nodes."""

import concurrent.futures
import contextlib
import random
import sys

import distrikv
from nodes import PATIENCE_S, PROGRAMS, ROOT
from system_test import SystemTest

sys.path.append(str(ROOT / "tests/conformance"))
import doors  # noqa: E402

ACCOUNTS = [b"account/%d" % number for number in range(12)]
BALANCE, TRANSFERS = 100, 12


class TransactTest(SystemTest):
    def test_concurrent_transfers_of_all_clients_keep_their_sum_and_commit_once(self):
        endpoint = self.cluster().rpc("a")
        client = self.enterContext(distrikv.Client(endpoint, PATIENCE_S))
        client.put_many(dict.fromkeys(ACCOUNTS, str(BALANCE)))
        kinds = (doors.Python, doors.Asyncio, lambda node: doors.Cpp(node, str(PROGRAMS / "conformance_driver")))
        sums = set()  # as any run of any function saw them, also one that was rerun

        def work(seed):
            choice, moves = random.Random(seed), []
            with contextlib.closing(kinds[seed % len(kinds)](endpoint)) as door:
                def transfer(txn):
                    for key, amount in zip(moves[-1], (-1, 1)):
                        txn.put(key, b"%d" % (int(txn.get(key)) + amount))
                    if len(moves) % 4 == 0:
                        sums.add(sum(map(int, txn.scan(b"account/").values())))
                for _ in range(TRANSFERS):
                    moves.append(choice.sample(ACCOUNTS, 2))
                    door.transact(transfer)
            return moves

        expected = dict.fromkeys(ACCOUNTS, BALANCE)
        with concurrent.futures.ThreadPoolExecutor(2 * len(kinds)) as pool:
            for moves in pool.map(work, range(2 * len(kinds))):
                for source, destination in moves:
                    expected[source] -= 1
                    expected[destination] += 1
        self.assertEqual(sums, {BALANCE * len(ACCOUNTS)})
        self.assertEqual(dict(zip(ACCOUNTS, map(int, client.get_many(ACCOUNTS)))), expected)

    def test_a_session_covers_every_shard_of_a_commit_and_of_its_repeat(self):
        client = self.enterContext(distrikv.Client(self.cluster().rpc("a"), PATIENCE_S))
        owners = client.topology().owners
        puts = [distrikv.put(key, "v") for key in ACCOUNTS]
        for commit in (lambda session: client.transact(lambda txn: list(map(txn.add, puts)), session=session),
                       *[lambda session: client.execute_atomically(puts, once="batch", session=session)] * 2):
            session = distrikv.Session()
            commit(session)
            self.assertEqual(len(session.seen), 3)
            for key in ACCOUNTS:
                version = client.get_record(key, from_replica=True, session=distrikv.Session(str(session))).version
                self.assertEqual(version, client.get_record(key).version)
                self.assertGreaterEqual(session.seen[owners[distrikv.slot_of(key)]], version)
