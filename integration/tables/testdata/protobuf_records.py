"""Histories of Protobuf schemas. A field's number is its place in the list, unless it names one."""

import functools
import importlib.resources
import pathlib
from datetime import date
from decimal import Decimal

from google.protobuf import descriptor_pb2, json_format, message_factory
from grpc_tools import protoc

from versions import (BINARIES, DATES, DOUBLES, FLOATS, INTS, LONGS, STRINGS, UNSCALED, Field, Version, compact_json,
                      scalar, scaled, struct, twos_complement)

COLUMNS = {"_raw": "binary"}
# The registry has these files built in, and protoc does not.
LIBRARY = {
    "google/type/date.proto": "package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }",
    "confluent/type/decimal.proto": "package confluent.type; message Decimal { bytes value = 1; int32 scale = 3; }",
    "confluent/meta.proto": """package confluent; import "google/protobuf/descriptor.proto";
        message Meta { map<string, string> params = 2; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }""",
}
IMPORTS = "".join(f'import "{path}";' for path in LIBRARY) + "".join(
    f'import "google/protobuf/{name}.proto";'
    for name in ["timestamp", "duration", "wrappers", "struct", "field_mask", "empty", "any"])
COLOR = "enum Color { RED = 0; GREEN = 1; BELOW = -1; }"
SHARED = COLOR + """
message Point { sint32 x = 1; repeated string tags = 2; }
message Chain { int32 n = 1; Chain next = 2; }
"""
POINT = "struct<x:int,tags:list<string>>"
POINTS = [{"x": -1, "tags": ["a", ""]}, {}]

TYPES = [
    Field("a_bool", "bool", "boolean", [True, False]),
    *(Field("a_" + t, t, "int", INTS) for t in ["int32", "sint32", "sfixed32"]),
    *(Field("a_" + t, t, "long", LONGS) for t in ["int64", "sint64", "sfixed64"]),
    *(Field("a_" + t, t, "long", [0, 2**32 - 1, 2**31]) for t in ["uint32", "fixed32"]),
    *(Field("a_" + t, t, "decimal(20,0)", [0, 2**64 - 1, 2**63]) for t in ["uint64", "fixed64"]),
    Field("a_float", "float", "float", FLOATS),
    Field("a_double", "double", "double", DOUBLES),
    Field("a_string", "string", "string", STRINGS),
    Field("a_bytes", "bytes", "binary", BINARIES),
    Field("color", "Color", "string", [0, 1, -1, 99]),
    Field("maybe", "optional int32", "int", [0, None, 1]),
    Field("point", "Point", POINT, POINTS + [None]),
    Field("packed", "repeated sint64", "list<long>", [LONGS, []]),
    Field("points", "repeated Point", f"list<{POINT}>", [POINTS, []]),
    Field("by_name", "map<string, double>", "map<string,double>", [dict(zip("abcdef", DOUBLES)), {}, {"": 0}]),
    Field("by_number", "map<int64, Point>", f"map<long,{POINT}>", [dict(zip(LONGS, POINTS)), {}]),
    Field("by_flag", "map<bool, Color>", "map<boolean,string>", [{True: 1, False: 0}, {}]),
    Field("either", "string", "string", ["", None, None], within="oneof"),
    Field("other", "Point", POINT, [None, {}, None], within="oneof"),
    Field("chain", "Chain", "struct<n:int,next:string>", [{"n": 1, "next": {"n": 2, "next": {"n": 3}}}, {}]),
    Field("moment", "google.protobuf.Timestamp", "timestamptz", [
        {"seconds": -62135596800}, {"seconds": 253402300799, "nanos": 999_999_999},
        {"seconds": -1, "nanos": 1}, {}, None]),
    Field("span", "google.protobuf.Duration", "decimal(21,9)", [
        {"seconds": -315576000000, "nanos": -999_999_999}, {"seconds": 315576000000}, {"nanos": -1}, {}, None]),
    *(Field("wrapped_" + t.lower(), f"google.protobuf.{t}Value", column, [{"value": value}, {}, None])
      for t, column, value in [
          ("Bool", "boolean", True), ("Int32", "int", INTS[0]), ("Int64", "long", LONGS[0]), ("Float", "float", 0.1),
          ("UInt32", "long", 2**32 - 1), ("UInt64", "decimal(20,0)", 2**64 - 1), ("Double", "double", 0.1),
          ("String", "string", "ß"), ("Bytes", "binary", b"\xff")]),
    Field("a_date", "google.type.Date", "date", [{"year": d.year, "month": d.month, "day": d.day} for d in DATES]),
    Field("price", "confluent.type.Decimal", "decimal(38,2)",
          [{"value": twos_complement(n), "scale": 2} for n in UNSCALED],
          end='[(confluent.field_meta) = {params: [{key: "scale", value: "2"}]}];'),
    Field("any_scale", "confluent.type.Decimal", "string",
          [{"value": twos_complement(n * 1000), "scale": scale} for scale, n in enumerate(UNSCALED)]),
    Field("document", "google.protobuf.Struct", "string", [{"a": [1.5, None, "b", True]}, None]),
    Field("mask", "google.protobuf.FieldMask", "string", [{"paths": ["a_b", "c.d"]}, None]),
    Field("anything", "google.protobuf.Any", "string", [
        {"type_url": "type.googleapis.com/shop.Chain", "value": b"\x08\x01"}, None]),
    Field("nothing", "google.protobuf.Empty", "struct<_empty:boolean>", [{}, None]),
    Field("offset", "string", "string", ["a column's name"]),
]

PROTO2 = [
    Field("id", "required int64", "long", LONGS),
    Field("retries", "optional int32", "int", [None, 0, 3], end="[default = 3];"),
    Field("color", "optional Color", "string", [None, 1, -1]),
    Field("unpacked", "repeated sint32", "list<int>", [INTS, []]),
    Field("packed", "repeated double", "list<double>", [DOUBLES, []], end="[packed = true];"),
    Field("origin", "optional group", "struct<x:int>", [{"x": 0}, {}, None], end="{ optional int32 x = 1; }"),
    Field("line", "repeated group", "list<struct<n:int>>", [[{"n": 1}, {"n": 0}], []], end="{ required int32 n = 1; }"),
    Field("note", "optional string", "string", ["a", "", None], number=100, within="extend"),
]

WIDE = Field("count", "int64", "long", LONGS)
TITLE = Field("title", "string", "string", STRINGS)
HISTORIES = {
    "types": [Version(TYPES, inexact=[1, 2], moved={"offset": "value_offset"}, filters={
        "a_uint64 > 9223372036854775807": [1, 2, 4, 5], "a_sint32 < 0": [0, 3], "maybe IS NULL": [1, 4]})],
    "proto2": [Version(PROTO2, moved={"note": "shop_note"}, filters={"retries IS NULL": [0, 3]})],
    "changes": [
        Version([Field("count", "int32", "int", INTS), Field("name", "string", "string", STRINGS),
                 Field("removed", "bool", "boolean", [True])]),
        Version([WIDE, TITLE, Field("added", "repeated Point", f"list<{POINT}>", [POINTS, []], number=4)],
                moved={"title": "name"}),
        Version([Field("count", "string", "string", ["many"]), TITLE],
                moved={"title": "name", "count": "count_string"}, incompatible=True, reported="count_string"),
    ],
}


def declare(fields, within=None):
    lines = ""
    for place, f in enumerate(fields, 1):
        if f.options.get("within") == within:
            name = f.name.title() if f.declaration.endswith("group") else f.name
            lines += f"{f.declaration} {name} = {f.options.get('number', place)}{f.options.get('end', ';')}\n"
    return lines


def schema_of(fields):
    plain, oneof = declare(fields), declare(fields, "oneof")
    if fields is PROTO2:
        return ('syntax = "proto2"; package shop; message Event {\n' + plain + "extensions 100 to 199; }" +
                "extend Event {" + declare(fields, "extend") + "}" + COLOR)
    header = 'syntax = "proto3"; package shop;' + (IMPORTS if "google." in plain else "")
    return header + "message Event {\n" + plain + (oneof and "oneof choice {" + oneof + "}") + "}" + SHARED


@functools.cache
def compiled(schema):
    for path, text in LIBRARY.items():
        pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(path).write_text('syntax = "proto3";' + text)
    pathlib.Path("event.proto").write_text(schema)
    builtin = importlib.resources.files("grpc_tools") / "_proto"
    assert protoc.main(["protoc", "-I.", f"-I{builtin}", "--include_imports", "-oevent.pb", "event.proto"]) == 0
    files = descriptor_pb2.FileDescriptorSet.FromString(pathlib.Path("event.pb").read_bytes()).file
    return message_factory.GetMessages(files)["shop.Event"]


def encode(schema, record):
    event = compiled(schema)
    extensions = event.DESCRIPTOR.file.extensions_by_name
    message = event(**{name: value for name, value in record.items() if name not in extensions})
    for name, extension in extensions.items():
        if record[name] is not None:
            message.Extensions[extension] = record[name]
    return b"\0" + message.SerializeToString()  # the index of the first message


def decode(schema, payload):
    return message_value(compiled(schema).FromString(payload[1:]))


def message_value(message):
    name = message.DESCRIPTOR.name
    if name == "Timestamp":
        return message.ToMicroseconds()
    if name == "Duration":
        return scalar(Decimal(message.ToNanoseconds()).scaleb(-9))
    if name == "Date":
        return scalar(date(message.year, message.month, message.day))
    if name == "Decimal":
        return scalar(scaled(message.value, message.scale))
    if name == "Empty":
        return {"_empty": True}
    if name in ("Struct", "FieldMask", "Any"):
        return json_text(message)
    fields = struct((f.name, field_value(message, f)) for f in message.DESCRIPTOR.fields)
    fields |= {f.name: single_value(f, value) for f, value in message.ListFields() if f.is_extension}
    return fields["value"] if name.endswith("Value") else fields


def json_text(message):
    return compact_json(json_format.MessageToDict(message, descriptor_pool=message.DESCRIPTOR.file.pool))


def field_value(message, field):
    value = getattr(message, field.name)
    if field.message_type and field.message_type.GetOptions().map_entry:
        return sorted([key, single_value(field.message_type.fields[1], value[key])] for key in value)
    if field.is_repeated:
        return [single_value(field, element) for element in value]
    return None if field.has_presence and not message.HasField(field.name) else single_value(field, value)


def single_value(field, value):
    if field.message_type:
        return json_text(value) if field.message_type == field.containing_type else message_value(value)
    if field.enum_type:
        known = field.enum_type.values_by_number.get(value)
        return known.name if known else str(value)
    return str(value) if field.cpp_type == field.CPPTYPE_UINT64 else scalar(value)
