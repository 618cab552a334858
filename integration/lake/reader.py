"""reader.py pyiceberg|duckdb|spark|clickhouse: answers each line of JSON, a lake.Query, with a lake.Result."""

import functools
import importlib.resources
import json
import sys
import traceback
import uuid

import pyarrow as pa


def properties(query):
    """Returns the catalog properties that Iceberg's Python and Java libraries share."""
    s3 = query["s3"]
    return {
        "s3.endpoint": "http://" + s3["address"], "s3.region": s3["region"], "client.region": s3["region"],
        "s3.access-key-id": s3["access_key"], "s3.secret-access-key": s3["secret_key"], "s3.path-style-access": "true",
    } | query.get("catalog", {})


def quoted(table: str) -> str:
    """Returns NAMESPACE.NAME for SQL. The name may have dots, and NAME$files is a metadata table."""
    return '{}."{}"'.format(*table.split(".", 1)).replace("$", '"."')


def read_pyiceberg(query):
    from pyiceberg.catalog.rest import RestCatalog
    from pyiceberg.table import StaticTable

    if "catalog" in query:
        table = RestCatalog("lake", **properties(query)).load_table(tuple(query["table"].split(".", 1)))
    else:
        table = StaticTable.from_metadata(query["table"], properties(query))
    scan = table.scan(row_filter=query.get("filter", "true"), snapshot_id=query.get("snapshot"))
    manifests = scan.snapshot().manifests(table.io) if scan.snapshot() else []
    return scan.to_arrow(), {"files": len(list(scan.plan_files())), "manifests": len(manifests)}


def read_duckdb(query):
    import duckdb

    s3, snapshot = query["s3"], query.get("snapshot")
    with duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False}) as db:
        db.sql("SET enable_progress_bar = false")
        for name in "httpfs", "avro", "iceberg":
            package = importlib.resources.files("duckdb_extension_" + name)
            db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
        db.sql(f"""CREATE SECRET (TYPE s3, ENDPOINT '{s3["address"]}', REGION '{s3["region"]}', URL_STYLE 'path',
            USE_SSL false, KEY_ID '{s3["access_key"]}', SECRET '{s3["secret_key"]}')""")
        if catalog := query.get("catalog"):
            # With access delegation, DuckDB ignores the secret and its endpoint, and asks Amazon for the files.
            db.sql(f"""ATTACH '{catalog.get("warehouse", "")}' AS lake
                (TYPE iceberg, ENDPOINT '{catalog["uri"]}', ACCESS_DELEGATION_MODE 'none', {duckdb_login(catalog)})""")
            source = "lake." + quoted(query["table"]) + (f" AT (VERSION => {snapshot})" if snapshot else "")
        else:
            source = f"iceberg_scan('{query['table']}'" + (f", snapshot_from_id = {snapshot})" if snapshot else ")")
        return db.sql(f"SELECT * FROM {source} WHERE {query.get('filter', 'true')}").to_arrow_table(), {}


def duckdb_login(catalog):
    if "token" in catalog:
        return f"TOKEN '{catalog['token']}'"
    if "credential" in catalog:
        user, password = catalog["credential"].split(":", 1)
        return f"CLIENT_ID '{user}', CLIENT_SECRET '{password}'"
    return "AUTHORIZATION_TYPE 'none'"


def read_clickhouse(query):
    from chdb.session import Session

    s3, table = query["s3"], query["table"]
    endpoint = "http://" + s3["address"]
    with Session() as db:
        db.query("SET allow_experimental_database_iceberg = 1, output_format_arrow_string_as_string = 0")
        if catalog := query.get("catalog"):
            db.query(f"""CREATE DATABASE lake ENGINE = DataLakeCatalog('{catalog["uri"]}') SETTINGS
                catalog_type = 'rest', warehouse = 'ottla', vended_credentials = 0""")
            source = f"lake.`{table}`"
        elif table.startswith("s3://"):
            url = endpoint + table.removeprefix("s3:/")
            source = f"icebergS3('{url}', '{s3['access_key']}', '{s3['secret_key']}')"
        else:
            source = f"icebergLocal('{table.removeprefix('file://')}')"
        result = db.query(f"SELECT * FROM {source} WHERE {query.get('filter', 'true')}", "ArrowStream")
        return pa.ipc.open_stream(result.bytes()).read_all(), {}


@functools.cache
def spark_session():
    from pyspark.sql import SparkSession

    return SparkSession.builder.master("local[1]").config(map={
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC", "spark.log.level": "ERROR",
        "spark.sql.ansi.doubleQuotedIdentifiers": "true", "spark.ui.showConsoleProgress": "false",
        # Tables without a catalog are loaded through this one, which would otherwise start Hive.
        "spark.sql.catalog.default_iceberg": "org.apache.iceberg.spark.SparkCatalog",
        "spark.sql.catalog.default_iceberg.type": "hadoop", "spark.sql.catalog.default_iceberg.warehouse": "unused",
    }).getOrCreate()


@functools.cache
def spark_catalog(**settings):
    name, conf = "lake" + uuid.uuid4().hex, spark_session().conf
    conf.set(f"spark.sql.catalog.{name}", "org.apache.iceberg.spark.SparkCatalog")
    for key, value in (settings | {"type": "rest", "cache-enabled": "false"}).items():
        conf.set(f"spark.sql.catalog.{name}.{key}", value)
    return name


def read_spark(query):
    spark = spark_session()
    read = spark.readStream if query.get("stream") else spark.read
    if "snapshot" in query:
        read = read.option("versionAsOf", query["snapshot"])
    if "catalog" in query:
        frame = read.table(spark_catalog(**properties(query)) + "." + quoted(query["table"]))
    else:
        frame = read.format("iceberg").load(query["table"])
    if frame.isStreaming:
        frame.writeStream.format("memory").queryName("streamed").trigger(availableNow=True).start().awaitTermination()
        frame = spark.table("streamed")
    return frame.where(query.get("filter", "true")).toArrow(), {}


def type_name(t):
    if pa.types.is_struct(t):
        return "struct<" + ",".join(f"{f.name}:{type_name(f.type)}" for f in t) + ">"
    if pa.types.is_map(t):
        return f"map<{type_name(t.key_type)},{type_name(t.item_type)}>"
    if pa.types.is_nested(t):
        return f"list<{type_name(t.value_type)}>"
    if pa.types.is_timestamp(t):
        return "timestamptz" if t.tz else "timestamp"
    if pa.types.is_decimal(t):
        return f"decimal({t.precision},{t.scale})"
    name = str(t).removeprefix("large_")
    return {"bool": "boolean", "int32": "int", "int64": "long", "date32[day]": "date"}.get(name, name)


def plain(scalar):
    """Returns a value in the form that lake.Row describes."""
    t = scalar.type
    if not scalar.is_valid:
        return None
    if pa.types.is_struct(t):
        return {name: plain(field) for name, field in scalar.items() if field.is_valid}
    if pa.types.is_map(t):
        return sorted([plain(entry[0]), plain(entry[1])] for entry in scalar.values)
    if pa.types.is_nested(t):
        return [plain(element) for element in scalar.values]
    if pa.types.is_temporal(t):
        return scalar.value
    value = scalar.as_py()
    if pa.types.is_decimal(t):
        return format(value, "f")
    if pa.types.is_floating(t):
        return repr(value)
    return value.hex() if isinstance(value, bytes) else value


def main():
    read = globals()["read_" + sys.argv[1]]
    for line in sys.stdin:
        try:
            table, counts = read(json.loads(line))
            rows = [plain(row) for batch in table.to_batches() for row in batch.to_struct_array()]
            result = {"columns": {f.name: type_name(f.type) for f in table.schema}, "rows": rows} | counts
        except Exception:
            result = {"error": traceback.format_exc(limit=-3)[:4000]}
        print(json.dumps(result), flush=True)


main()
