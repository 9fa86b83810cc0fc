"""The TypeScript client's slow link, with the largest value."""

import test_typescript_slow_link


class LargestValue(test_typescript_slow_link.TypeScriptSlowLink):
    VALUE_BYTES, MBIT_PER_S = 16 << 20, 5
