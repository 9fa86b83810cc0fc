"""The JSON values of the benchmarks: generated orders of about 500 bytes."""

import json
import random
import time
from pathlib import Path

from rounds import Figures

JSON_RECORDS, QUICK_JSON_RECORDS = 50_000, 5_000
ORDERS_FOLDER = "orders"


def json_records(count: int) -> list[tuple[str, str]]:
    """The same in every run: orders with repeated field names, a few common words, and random numbers."""
    pick = random.Random(1)

    def order(number: int) -> Figures:
        customer = pick.randrange(1_000_000)
        return {"id": number, "status": pick.choice(("open", "paid", "shipped", "returned")),
                "created_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1_700_000_000 + 60 * number + pick.randrange(60))),
                "customer": {"id": customer, "email": f"customer{customer}@example.com",
                             "city": pick.choice(("Delhi", "Mumbai", "Pune", "Chennai")), "postal_code": pick.randrange(100_000, 999_999)},
                "payment": {"method": pick.choice(("card", "transfer", "cash")), "reference": pick.randbytes(8).hex()},
                "items": [{"product": f"product-{pick.randrange(10_000)}", "quantity": pick.randint(1, 5),
                           "unit_price": pick.randrange(100, 10_000), "currency": "INR"} for _ in range(pick.randint(1, 6))]}

    return [(f"order:{number:010}", json.dumps(order(number), separators=(",", ":"))) for number in range(count)]


def write_orders(run_dir: Path, quick: bool) -> Path:
    """Returns a file for distrikv-bench --values, in ORDERS_FOLDER."""
    file = run_dir / ORDERS_FOLDER / "orders.jsonl"
    file.parent.mkdir(exist_ok=True)
    file.write_text("".join(f"{value}\n" for _, value in json_records(QUICK_JSON_RECORDS if quick else JSON_RECORDS)))
    return file
