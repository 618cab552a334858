"""Compares each N.parquet of the working directory, as pyarrow and DuckDB read it, with N.json."""
import base64
import datetime
import decimal
import json
import pathlib
import struct

import duckdb
import pyarrow.parquet

# typed.Kind
(BOOLEAN, INT, LONG, FLOAT, DOUBLE, DECIMAL, DATE, TIMESTAMP, TIMESTAMPTZ, STRING, BINARY, STRUCT, LIST,
 MAP) = range(1, 15)
EPOCH = datetime.datetime(1970, 1, 1)


def value(of, v):
    """Returns a typed.Value as pyarrow gives it."""
    if not v["Valid"]:
        return None
    number, raw, fields = v["Int"], base64.b64decode(v["Bytes"] or ""), of.get("fields")
    items = [value(fields[i % len(fields)]["type"], item) for i, item in enumerate(v["Items"] or [])]
    return {
        BOOLEAN: lambda: bool(number),
        INT: lambda: number,
        LONG: lambda: number,
        FLOAT: lambda: struct.unpack("d", struct.pack("q", number))[0],
        DOUBLE: lambda: struct.unpack("d", struct.pack("q", number))[0],
        DECIMAL: lambda: decimal.Decimal(f"{int.from_bytes(raw, 'big', signed=True)}e-{of.get('scale', 0)}"),
        DATE: lambda: EPOCH.date() + datetime.timedelta(days=number),
        TIMESTAMP: lambda: EPOCH + datetime.timedelta(microseconds=number),
        TIMESTAMPTZ: lambda: EPOCH.replace(tzinfo=datetime.timezone.utc) + datetime.timedelta(microseconds=number),
        STRING: raw.decode,
        BINARY: lambda: raw,
        STRUCT: lambda: {f["name"]: item for f, item in zip(fields, items)},
        LIST: lambda: items,
        MAP: lambda: list(zip(items[::2], items[1::2])),
    }[of["kind"]]()


def check_rows(reader, table, rows, copies):
    assert table.num_rows == len(rows) * copies, f"{reader}: {table.num_rows} rows"
    for copy in range(copies - 1, -1, -97):
        got = table.slice(copy * len(rows), len(rows)).to_pylist()
        # As text, NaN equals itself and the zeros differ.
        assert json.dumps(got, default=str) == json.dumps(rows, default=str), f"{reader}: {got}, want {rows}"


def check_ids(of, fields):
    for want, got in zip(of.get("fields", []), fields, strict=True):
        assert (int(got.metadata[b"PARQUET:field_id"]), got.nullable) == (want["id"], "required" not in want), got
        inner = got.type.field(0).type if want["type"]["kind"] == MAP else got.type
        check_ids(want["type"], [inner.field(i) for i in range(inner.num_fields)])


def check_filters(db, path, name, values, copies):
    """Looks for the extremes and for NaN, which wrong statistics would hide."""
    ordered = sorted(v for v in values if v is not None and v == v)
    count = f"select count(*) from '{path}' where {name} "
    assert db.execute(count + "is null").fetchall()[0][0] == copies * values.count(None), name
    if nans := sum(v != v for v in values):
        assert db.execute(count + "= 'NaN'").fetchall()[0][0] == copies * nans, name
    for v in ordered[:1] + ordered[-1:]:
        literal = f"{v:f}" if isinstance(v, decimal.Decimal) else v
        scalar = pyarrow.scalar(v, pyarrow.parquet.read_schema(path).field(name).type)
        arrow = pyarrow.parquet.read_table(path, columns=[name], filters=[(name, "=", scalar)]).num_rows
        assert arrow == db.execute(count + "= ?", [literal]).fetchall()[0][0] == copies * values.count(v), (name, v)


def check(db, path, schema, rows, copies):
    rows = [value(schema, {"Valid": True, "Int": 0, "Bytes": None, "Items": row}) for row in rows or []]
    file = pyarrow.parquet.ParquetFile(path, page_checksum_verification=True)
    check_ids(schema, file.schema_arrow)
    check_rows("pyarrow", file.read(), rows, copies)
    check_rows("DuckDB", db.sql(f"from '{path}'").to_arrow_table(), rows, copies)
    for field in schema["fields"]:
        if field["type"]["kind"] < STRUCT:
            check_filters(db, path, field["name"], [row[field["name"]] for row in rows], copies)
    return file.num_row_groups


def main():
    db = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    groups = []
    for path in sorted(pathlib.Path().glob("*.parquet")):
        try:
            groups.append(check(db, path, **json.loads(path.with_suffix(".json").read_text())))
        except Exception as error:
            raise RuntimeError(f"seed {path.stem}") from error
    assert max(groups) > 1, "no file has several row groups"
    print(len(groups), "files with up to", max(groups), "row groups")


main()
