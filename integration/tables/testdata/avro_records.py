"""Histories of Avro schemas."""

import decimal
import io
import json
from datetime import datetime, time
from decimal import Decimal
from struct import unpack
from uuid import UUID

import fastavro

from versions import (BINARIES, DATES, DOUBLES, EPOCH, FLOATS, INTS, LOCAL_TIMES, LONGS, STRINGS, TIMES, UNSCALED, Field,
                      Version, compact_json, scalar, scaled, struct, twos_complement)

COLUMNS = {}
decimal.getcontext().prec = 50
del fastavro.read.LOGICAL_READERS["fixed-duration"]  # it adds the three parts up


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def array(items):
    return {"type": "array", "items": items}


def logical(base, name, **attributes):
    return {"type": base, "logicalType": name} | attributes


def fixed(name, size, **attributes):
    return {"type": "fixed", "name": name, "size": size} | attributes


def decimal_field(name, precision, scale, base=None):
    nines = 10**precision - 1
    return Field(name, logical("bytes", "decimal", precision=precision, scale=scale) | (base or {}),
                 f"decimal({precision},{scale})" if precision <= 38 else "string",
                 [Decimal(n).scaleb(-scale) for n in [-nines, nines, 0, -1, 128, -129]])


def encode(schema, value):
    payload = io.BytesIO()
    fastavro.schemaless_writer(payload, json.loads(schema), value)
    return payload.getvalue()


BIG_DECIMAL = record("BigDecimal", unscaled="bytes", scale="int")  # within the bytes; fastavro lacks the type
POINT = "struct<x:int,tags:list<string>>"
POINTS = [{"x": -1, "tags": ["a", ""]}, {"x": 0, "tags": []}]
UUIDS = [UUID(int=0), UUID(int=2**128 - 2)]

TYPES = [
    Field("a_null", "null", "string", [None]),
    Field("a_boolean", "boolean", "boolean", [True, False]),
    Field("an_int", "int", "int", INTS),
    Field("a_long", "long", "long", LONGS),
    Field("a_float", "float", "float", FLOATS),
    Field("a_double", "double", "double", DOUBLES),
    Field("a_string", "string", "string", STRINGS),
    Field("a_bytes", "bytes", "binary", BINARIES),
    Field("a_fixed", fixed("Three", 3), "binary", [b"\0\0\0", b"\xff\xfe\xfd"]),
    Field("color", {"type": "enum", "name": "Color", "symbols": ["RED", "GREEN"]}, "string", ["RED", "GREEN"]),
    Field("maybe", ["int", "null"], "int", [0, None]),
    Field("point", ["null", record("Point", x="int", tags=array("string"))], POINT, POINTS + [None]),
    Field("either", ["null", "long", "string"], "struct<long:long,string:string>", [0, "", None]),
    Field("matrix", array(["null", array(["null", "long"])]), "list<list<long>>", [[LONGS, [], None, [None]], []]),
    Field("by_name", {"type": "map", "values": ["null", record("Place", x="int", tags=array("string"))]},
          f"map<string,{POINT}>", [dict(zip(STRINGS, POINTS + [None])), {}]),
    Field("tree", record("Tree", children=array("Tree")), "struct<children:list<string>>",
          [{"children": [{"children": [{"children": []}]}]}, {"children": []}]),
    Field("nothing", record("Nothing"), "struct<_empty:boolean>", [{}]),
    *(decimal_field(f"decimal_{p}", p, s) for p, s in [(9, 2), (18, 0), (19, 19), (38, 10), (45, 3)]),
    decimal_field("fixed_decimal", 12, 4, fixed("Amount", 20)),
    Field("big_decimal", logical("bytes", "big-decimal"), "string", [
        encode(json.dumps(BIG_DECIMAL), {"unscaled": twos_complement(n * 1000), "scale": scale})
        for scale, n in enumerate(UNSCALED)]),
    Field("a_uuid", logical("string", "uuid"), "string", UUIDS),
    Field("fixed_uuid", fixed("Id", 16, logicalType="uuid"), "string", [u.bytes for u in UUIDS]),
    Field("a_date", logical("int", "date"), "date", DATES),
    Field("time_millis", logical("int", "time-millis"), "long", [time.min, time.max]),
    Field("time_micros", logical("long", "time-micros"), "long", [time.min, time.max]),
    *(Field("utc_" + u, logical("long", "timestamp-" + u), "timestamptz", TIMES) for u in ["millis", "micros"]),
    *(Field("local_" + u, logical("long", "local-timestamp-" + u), "timestamp", LOCAL_TIMES)
      for u in ["millis", "micros"]),
    Field("utc_nanos", logical("long", "timestamp-nanos"), "long", LONGS),
    Field("local_nanos", logical("long", "local-timestamp-nanos"), "long", LONGS),
    Field("span", fixed("Span", 12, logicalType="duration"), "struct<months:long,days:long,milliseconds:long>",
          [bytes(range(12)), b"\xff" * 12]),
    Field("Timestamp", "string", "string", ["a column's name"]),
]

TITLE = Field("title", "string", "string", STRINGS, aliases=["name"])
LINE = record("Line", n="long")
LINE["fields"].insert(0, {"name": "note", "type": "string", "default": ""})
HISTORIES = {
    "types": [Version(TYPES, moved={"Timestamp": "value_Timestamp"}, filters={
        f"a_string = '{STRINGS[1]}'": [1], f"a_string = '{STRINGS[3]}'": [3], f"a_string = '{STRINGS[5]}'": [5],
        "a_string = ''": [0], "an_int < 0": [0, 3], "a_double < -1": [0], "decimal_9 = -1.29": [5],
        "decimal_38 < 0.0000000000": [0, 3, 5], "utc_micros < '1970-01-01T00:00:00+00:00'": [0, 3, 4, 5]})],
    "changes": [
        Version([Field("count", "int", "int", INTS), Field("ratio", "float", "float", FLOATS),
                 decimal_field("price", 9, 2), Field("name", "string", "string", STRINGS),
                 Field("removed", "boolean", "boolean", [True]),
                 Field("lines", array(record("Line", n="int")), "list<struct<n:int>>", [[{"n": 1}], []])]),
        Version([Field("added", ["null", array("int")], "list<int>", [INTS, None], default=None), TITLE,
                 Field("count", "long", "long", LONGS), Field("ratio", "double", "double", DOUBLES),
                 Field("lines", array(LINE), "list<struct<n:long,note:string>>", [[{"n": 2**40, "note": "a"}]])],
                moved={"title": "name"}, filters={  # the old files' statistics have the old types
                    "count < 0": [0, 3, 6, 9], "count > 2147483647": [7, 10], "ratio < -1": [0, 6]}),
        Version([Field("count", "string", "string", ["many"]), TITLE, decimal_field("price", 30, 2)],
                moved={"title": "name", "count": "count_string"}, incompatible=True, reported="count_string",
                filters={"price = -1.29": [5, 17], "count_string = 'many' AND name = ''": [12]}),
    ],
}


def schema_of(fields):
    declared = [{"name": f.name, "type": f.declaration} | f.options for f in fields]
    return json.dumps(record("Event") | {"fields": declared})


def decode(schema, payload):
    return column_value(json.loads(schema), fastavro.schemaless_reader(io.BytesIO(payload), json.loads(schema)))


def column_value(schema, value):
    if value is None:
        return None
    match schema:
        case ["null", other] | [other, "null"]:
            return column_value(other, value)
        case [*branches]:
            return {b: scalar(value) for b in branches if fastavro.validate(value, b, raise_errors=False)}
        case "Tree":
            return compact_json(value)
        case {"fields": []}:
            return {"_empty": True}
        case {"fields": fields}:
            return struct((f["name"], column_value(f["type"], value[f["name"]])) for f in fields)
        case {"items": items}:
            return [column_value(items, element) for element in value]
        case {"values": values}:
            return sorted([k, column_value(values, v)] for k, v in value.items())
        case {"logicalType": "big-decimal"}:
            return scalar(scaled(**fastavro.schemaless_reader(io.BytesIO(value), BIG_DECIMAL)))
        case {"logicalType": "uuid"}:
            return str(UUID(bytes=value) if isinstance(value, bytes) else value)
        case {"logicalType": "duration"}:
            return dict(zip(["months", "days", "milliseconds"], unpack("<3I", value)))
        case {"logicalType": "time-millis" | "time-micros" as name}:
            return scalar(datetime.combine(EPOCH, value)) // (1000 if name == "time-millis" else 1)
    return scalar(value)
