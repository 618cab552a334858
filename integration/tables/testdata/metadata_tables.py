"""Answers a lake.Query for a directory with the number of rows that each metadata table accounts for."""

import importlib.resources
import json

import duckdb
from pyiceberg.table import StaticTable

query = json.loads(input())
location, s3 = query["table"], query["s3"]
inspect = StaticTable.from_metadata(location, {
    "s3.endpoint": "http://" + s3["address"], "s3.region": s3["region"],
    "s3.access-key-id": s3["access_key"], "s3.secret-access-key": s3["secret_key"],
}).inspect
db = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
for name in "avro", "iceberg":
    db.load_extension(str(next(importlib.resources.files("duckdb_extension_" + name).rglob("*.duckdb_extension"))))


def rows(name):
    return getattr(inspect, name)().to_pylist()


summaries = {s["snapshot_id"]: dict(s["summary"], operation=s["operation"]) for s in rows("snapshots")}


def total(snapshot_id):
    return int(summaries[snapshot_id]["total-records"])


def sql(text):
    return db.execute(text, [location]).fetchone()[0]


print(json.dumps({
    "snapshots": sum(int(s["added-records"]) for s in summaries.values() if s["operation"] == "append"),
    "files": sum(f["readable_metrics"]["offset"]["value_count"] for f in rows("files")),
    "entries": sum(e["data_file"]["record_count"] for e in rows("entries") if e["status"] != 2),
    "partitions": sum(p["record_count"] for p in rows("partitions")),
    "manifests": total(rows("manifests")[-1]["added_snapshot_id"]),
    "history": total(rows("history")[-1]["snapshot_id"]),
    "refs": total(rows("refs")[0]["snapshot_id"]),
    "metadata_log_entries": total(rows("metadata_log_entries")[-1]["latest_snapshot_id"]),
    "iceberg_metadata": sql("SELECT sum(record_count) FROM iceberg_metadata(?) WHERE status != 'DELETED'"),
    "iceberg_snapshots": total(sql("SELECT arg_max(snapshot_id, sequence_number) FROM iceberg_snapshots(?)")),
}), flush=True)
