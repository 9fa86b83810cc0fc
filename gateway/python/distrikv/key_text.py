"""How errors and the hook show a key."""

_MAX_QUOTED_LETTERS = 100


class SecretKey(bytes):
    """A key that ends in a secret, such as a session's id. Only its first `shown` bytes are reported."""

    shown = 0


def text_of(key: object) -> str:
    """Takes whatever the application has passed as a key."""
    if isinstance(key, SecretKey):
        return text_of(key[:key.shown]) + "(hidden)"
    if isinstance(key, (bytes, bytearray, memoryview)):
        return bytes(key).decode(errors="backslashreplace")
    return key.encode(errors="backslashreplace").decode() if isinstance(key, str) else ""


def quoted(text: str) -> str:
    return '"' + text[:_MAX_QUOTED_LETTERS].replace('"', '\\"') + ('..."' if len(text) > _MAX_QUOTED_LETTERS else '"')
