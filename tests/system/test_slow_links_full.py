"""The tests of slow links at the documented limit: the largest value at 5 Mbit/s."""

import test_slow_client_link
import test_slow_node_link


class ClientLink(test_slow_client_link.SlowClientLink):
    VALUE_BYTES, MBIT_PER_S = 16 << 20, 5


class NodeLink(test_slow_node_link.SlowNodeLink):
    VALUE_BYTES, MBIT_PER_S = 16 << 20, 5
