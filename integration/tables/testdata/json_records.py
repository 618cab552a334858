"""Histories of JSON schemas."""

import json
from base64 import b64decode, b64encode
from ctypes import c_float
from datetime import date, datetime
from decimal import Decimal

from versions import (BINARIES, DATES, INTS, LONGS, STRINGS, TIMES, UNSCALED, Field, Version, compact_json, scalar,
                      scaled, struct, twos_complement)

COLUMNS = {}
ABSENT = object()
INTEGER, STRING = {"type": "integer"}, {"type": "string"}


def closed(**properties):
    return {"type": "object", "properties": properties, "additionalProperties": False}


def array(items):
    return {"type": "array", "items": items}


def connect(json_type, connect_type, logical=None):
    title = {"title": "org.apache.kafka.connect.data." + logical} if logical else {}
    return {"type": json_type, "connect.type": connect_type} | title


def connect_decimal(parameters):
    return connect("number", "bytes", "Decimal") | {"connect.parameters": parameters}


DEFINITIONS = {"point": closed(x=INTEGER, tags=array(STRING))}
POINT, POINT_COLUMN = {"$ref": "#/definitions/point"}, "struct<x:long,tags:list<string>>"
POINTS = [{"x": -1, "tags": ["a", ""]}, {}]

TYPES = [
    Field("a_boolean", {"type": "boolean"}, "boolean", [True, False, ABSENT]),
    Field("a_long", INTEGER, "long", LONGS),
    Field("whole", INTEGER, "long", [1.0, -1e18]),
    Field("a_number", {"type": "number"}, "double", [-1.7976931348623157e308, 5e-324, -0.0, 0.1, 3]),
    Field("a_string", STRING, "string", STRINGS),
    Field("a_null", {"type": "null"}, "string", [None, ABSENT]),
    Field("a_date", STRING | {"format": "date"}, "date", [d.isoformat() for d in DATES]),
    Field("moment", STRING | {"format": "date-time"}, "timestamptz",
          [t.isoformat() for t in TIMES] + ["2024-02-29T23:59:59.5-11:30"]),
    Field("iso_moment", STRING | {"format": "date-time"}, "timestamptz",
          ["2024-02-29T23:59:59.123456", "2024-02-29T23:59:59+0530", "2024-02-29 23:59:59-02", "2024-02-29T23:59Z"]),
    *(Field(f"connect_int{n}", connect("integer", f"int{n}"), "int", [-2**(n - 1), 2**(n - 1) - 1])
      for n in [8, 16, 32]),
    Field("connect_float", connect("number", "float32"), "float", [-3.4028235e38, 1.4e-45, -0.0, 0.1]),
    Field("connect_bytes", connect("string", "bytes"), "binary", [b64encode(b).decode() for b in BINARIES]),
    Field("connect_date", connect("integer", "int32", "Date"), "date", [scalar(d) for d in DATES]),
    Field("connect_time", connect("integer", "int32", "Time"), "int", [0, 86_399_999]),
    Field("connect_moment", connect("integer", "int64", "Timestamp"), "timestamptz",
          [scalar(t) // 1000 for t in TIMES]),
    Field("numeric_decimal", connect_decimal({"scale": "2", "connect.decimal.precision": "9"}), "decimal(9,2)",
          [-9999999.99, 12.5, 0, 0.01]),
    Field("base64_decimal", connect_decimal({"scale": "4"}), "decimal(38,4)",
          [b64encode(twos_complement(n)).decode() for n in UNSCALED]),
    Field("color", STRING | {"enum": ["red", "green"]}, "string", ["red", "green"]),
    Field("maybe", {"type": ["null", "integer"]}, "long", [0, None, ABSENT]),
    Field("point", {"oneOf": [{"type": "null"}, POINT]}, POINT_COLUMN, POINTS + [None]),
    Field("open", {"type": "object", "properties": {"x": INTEGER}}, "struct<x:long,_extra:string>",
          [{"x": 1, "y": [2], "z": None}, {"x": 1}]),
    Field("matrix", array(array({"type": ["null", "integer"]})), "list<list<long>>", [[LONGS, [], [None]], [], ABSENT]),
    Field("by_name", {"type": "object", "additionalProperties": POINT}, f"map<string,{POINT_COLUMN}>",
          [dict(zip(STRINGS, POINTS)), {}, ABSENT]),
    Field("mixed", {"anyOf": [INTEGER, STRING]}, "string", [10**30, "1"]),
    Field("anything", {}, "string", [{"a": [1.5, None]}, [], True]),
    Field("odd name.1", STRING, "string", ["odd"]),
]

NAME = Field("name", STRING, "string", STRINGS)
HISTORIES = {
    "types": [Version(TYPES, moved={"odd name.1": "odd_name_1"}, inexact=[0, 1, 2, 4, 5], filters={
        "a_date < '1970-01-01'": [0, 3, 4], "a_long > 9007199254740992": [1, 4], "a_boolean = true": [0, 3]})],
    "changes": [
        Version([NAME, Field("count", INTEGER | {"connect.type": "int32"}, "int", INTS),
                 Field("inner", closed(a=INTEGER), "struct<a:long>", [{"a": 1}, ABSENT])]),
        Version([NAME, Field("count", INTEGER, "long", LONGS), Field("added", POINT, POINT_COLUMN, POINTS),
                 Field("inner", closed(b=STRING, a=INTEGER), "struct<a:long,b:string>", [{"a": 2, "b": "b"}])]),
        # JSON Schema cannot say that a field was renamed.
        Version([Field("title", STRING, "string", STRINGS), Field("count", {"type": "number"}, "double", [0.5, 1])],
                moved={"count": "count_double"}, incompatible=True, reported="count_double"),
    ],
}


def schema_of(fields):
    return json.dumps(closed(**{f.name: f.declaration for f in fields}) | {"definitions": DEFINITIONS})


def encode(_schema, record):
    return json.dumps({k: v for k, v in record.items() if v is not ABSENT}, separators=(",", ":")).encode()


def decode(schema, payload):
    return column_value(json.loads(schema), json.loads(payload))


def column_value(schema, value):
    if value is None:
        return None
    match schema:
        case {"$ref": reference}:
            return column_value(DEFINITIONS[reference.split("/")[-1]], value)
        case {"oneOf": [{"type": "null"}, other]}:
            return column_value(other, value)
        case {"properties": declared}:
            extra = {k: v for k, v in value.items() if k not in declared}
            fields = struct((k, column_value(declared[k], value.get(k))) for k in declared)
            return fields | ({"_extra": compact_json(extra)} if extra else {})
        case {"additionalProperties": values}:
            return sorted([k, column_value(values, v)] for k, v in value.items())
        case {"items": items}:
            return [column_value(items, element) for element in value]
        case {"format": name}:
            return scalar({"date": date, "date-time": datetime}[name].fromisoformat(value))
        case {"connect.parameters": {"scale": scale}}:
            number = scaled(b64decode(value), int(scale)) if isinstance(value, str) else Decimal(str(value))
            return f"{number:.{scale}f}"
        case {"title": "org.apache.kafka.connect.data.Timestamp"}:
            return value * 1000
        case {"connect.type": "bytes"}:
            return scalar(b64decode(value))
        case {"connect.type": "float32"}:
            return scalar(c_float(value).value)
        case {"type": "number"}:
            return scalar(float(value))
        case {"type": "integer"}:
            return int(value)
        case {"type": _}:
            return value
    return compact_json(value)
