"""Encodes and decodes the records of schemas_test.go with fastavro, Google's Protobuf and Python's json.

A request names a format and a history, and gets the history's versions. With a version and a payload, it gets the
payload's columns as a lake.Row.
"""

import base64
import json
import sys

import avro_records
import json_records
import protobuf_records
from versions import struct

FORMATS = {"AVRO": avro_records, "PROTOBUF": protobuf_records, "JSON": json_records}


def describe(codec, version):
    schema = codec.schema_of(version.fields)
    return {
        "schema": schema,
        "payloads": [base64.b64encode(codec.encode(schema, record)).decode() for record in version.records()],
        "columns": {version.moved.get(f.name, f.name): f.column for f in version.fields} | codec.COLUMNS,
        "incompatible": version.incompatible, "reported": version.reported, "filters": version.filters,
        "inexact": version.inexact,
    }


def answer(request):
    codec = FORMATS[request["format"]]
    history = codec.HISTORIES[request["history"]]
    if "payload" not in request:
        return [describe(codec, version) for version in history]
    version = history[request["version"]]
    fields = codec.decode(codec.schema_of(version.fields), base64.b64decode(request["payload"]))
    return struct((version.moved.get(name, name), value) for name, value in fields.items())


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
