"""Values that compress, and others that do not. A store trains its dictionary once it has 256 KiB of them, of 128 bytes to 64 KiB each."""

import json
import random

SAVED_METRIC = "distrikv_store_compression_saved_bytes"
PRODUCTS = ("Darjeeling tea, first flush", "Basmati rice, aged", "Alphonso mangoes", "Green cardamom pods", "Kashmiri saffron")
LEAST_ITEM_BYTES = 100
TOKEN_LETTERS = [chr(code) for code in range(ord("!"), ord("~") + 1)]


def order(name: str, size: int = 1000) -> str:
    """JSON that is cut off at `size` bytes. The same arguments give the same text."""
    choice = random.Random(name)
    items = [{"product": choice.choice(PRODUCTS), "price_in_paise": choice.randrange(100_000), "warehouse": "Navi Mumbai", "status": "shipped"}
             for _ in range(size // LEAST_ITEM_BYTES + 1)]
    return json.dumps({"order": name, "items": items})[:size]


def token(name: str, size: int = 200) -> str:
    """Random text. Up to 300 bytes, it does not shrink enough to be compressed."""
    return "".join(random.Random(name).choices(TOKEN_LETTERS, k=size))


def orders(prefix: str, count: int, size: int = 1000) -> dict[str, str]:
    return {key: order(key, size) for key in (f"{prefix}{number:05}" for number in range(count))}
