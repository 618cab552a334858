"""What the histories of the three formats share."""

import dataclasses
import json
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

RECORDS = 6  # of each version

INTS = [-2**31, 2**31 - 1, 0, -1, 1, 7]
LONGS = [-2**63, 2**63 - 1, 0, -1, 2**53 + 1, 7]
FLOATS = [-3.4028234663852886e38, float("inf"), -0.0, float("nan"), 1e-45, 0.1]
DOUBLES = [float("-inf"), 1.7976931348623157e308, -0.0, float("nan"), 5e-324, 0.1]
STRINGS = ["", "\U0010ffff" * 20, "a\0\"\\\n", "longer than a bound: Straße", "x" * 70_000, "日本語" * 9]
UNSCALED = [1 - 10**38, 10**38 - 1, 0, -1, 128, -129]
BINARIES = [b"", b"\xff" * 40, bytes(range(256))]
DATES = [date.min, date.max, date(1970, 1, 1), date(1969, 12, 31), date(1582, 10, 10), date(2024, 2, 29)]
EPOCH = datetime(1970, 1, 1)
LOCAL_TIMES = [datetime.min, datetime.max, EPOCH, EPOCH - timedelta(microseconds=1), datetime(1582, 10, 10, 12)]
TIMES = [t.replace(tzinfo=timezone.utc) for t in LOCAL_TIMES]


class Field:
    """A field with its declaration, its column's type, and the values that the records take in turn."""

    def __init__(self, name, declaration, column, values, **options):
        self.name, self.declaration, self.column, self.values, self.options = name, declaration, column, values, options


@dataclasses.dataclass
class Version:
    fields: list
    moved: dict = dataclasses.field(default_factory=dict)  # the columns that are not named as their field
    incompatible: bool = False
    reported: str = ""
    inexact: list = dataclasses.field(default_factory=list)  # the records whose rows also have their bytes
    filters: dict = dataclasses.field(default_factory=dict)

    def records(self):
        return [{f.name: f.values[i % len(f.values)] for f in self.fields} for i in range(RECORDS)]


def struct(pairs):
    return {name: value for name, value in pairs if value is not None}


def compact_json(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def twos_complement(n):
    return n.to_bytes(n.bit_length() // 8 + 1, "big", signed=True)


def scaled(unscaled, scale):
    """Returns the decimal whose digits are in two's complement."""
    return Decimal(f"{int.from_bytes(unscaled, 'big', signed=True)}E{-scale}")


def scalar(value):
    """Returns a primitive value as a lake.Row has it."""
    match value:
        case float():
            return repr(value)
        case bytes():
            return value.hex()
        case Decimal():
            return format(value, "f")
        case datetime():
            return (value - EPOCH.replace(tzinfo=value.tzinfo and timezone.utc)) // timedelta(microseconds=1)
        case date():
            return (value - EPOCH.date()).days
    return value
