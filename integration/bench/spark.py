"""Prints the JVM's process id. Then writes a table for each line of JSON, a sparkJob, and prints its size."""

import json
import os
import pathlib
import shutil
import sys

from pyspark.sql import DataFrame, SparkSession, functions
from pyspark.sql.avro.functions import from_avro

spark = SparkSession.builder.master("local[*]").config(map={
    "spark.driver.memory": "2g", "spark.driver.extraJavaOptions": "-XX:+UseParallelGC",
    "spark.log.level": "ERROR", "spark.ui.showConsoleProgress": "false",
    "spark.sql.shuffle.partitions": str(os.cpu_count()),
    "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
    "spark.sql.catalog.lake.type": "hadoop", "spark.sql.catalog.lake.warehouse": os.getcwd(),
}).getOrCreate()


def rows(job):
    records = spark.readStream.format("kafka").options(**{
        "kafka.bootstrap.servers": job["Broker"], "subscribe": job["Topic"], "startingOffsets": "earliest",
        "includeHeaders": "true", "kafka.max.poll.records": "5000", "kafka.receive.buffer.bytes": "-1",
    }).load()
    base = ["partition", "offset", "timestamp", "key"]
    if job["Mode"] == "key_value":
        return records.select(*base, "value", "headers")
    # A constant id and a fixed schema spare Spark the work of a registry's deserializer.
    decoded = records.withColumn("event", from_avro(functions.expr("substring(value, 6)"), job["Schema"]))
    return decoded.select(*base, functions.lit(1).alias("schema_id"), "headers",
                          functions.lit("Event").alias("record_type"), "event.*")


def write(name, job):
    """Writes one micro-batch, with ottla's compression, and without a shuffle or a sort."""
    stream, directory = rows(job), pathlib.Path("bench", name).absolute()
    spark.sql(f"""CREATE TABLE lake.bench.{name} ({stream.schema.toDDL()})
        USING iceberg PARTITIONED BY (days(timestamp))
        TBLPROPERTIES ('write.parquet.compression-codec' = 'snappy', 'write.distribution-mode' = 'none')""")
    stream.writeStream.format("iceberg").trigger(availableNow=True).options(**{
        "fanout-enabled": "true", "checkpointLocation": str(directory / "checkpoint"),
    }).toTable(f"lake.bench.{name}").awaitTermination()
    summary = json.loads((directory / "metadata/v2.metadata.json").read_text())["snapshots"][0]["summary"]
    shutil.rmtree(directory)
    if int(summary["total-records"]) != job["Rows"]:
        sys.exit(f"Spark's table has {summary['total-records']} rows, not {job['Rows']}")
    return summary["total-files-size"]


def merge(job: dict) -> int:
    """Applies the topic's new records to its broker's table, with position deletes. Returns the bytes written."""
    name = "u" + job["Broker"].rpartition(":")[2]
    stream, directory = rows(job), pathlib.Path("bench", name).absolute()
    spark.sql(f"""CREATE TABLE IF NOT EXISTS lake.bench.{name} ({stream.schema.toDDL()}) USING iceberg
        TBLPROPERTIES ('write.parquet.compression-codec' = 'snappy', 'write.merge.mode' = 'merge-on-read')""")

    def apply(batch: DataFrame, _: int) -> None:
        batch.createOrReplaceTempView("updates")
        batch.sparkSession.sql(f"""MERGE INTO lake.bench.{name} t USING (SELECT * EXCEPT (n) FROM
            (SELECT *, row_number() OVER (PARTITION BY key ORDER BY `offset` DESC) n FROM updates) WHERE n = 1) u
            ON t.key = u.key WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *""")

    stream.writeStream.foreachBatch(apply).trigger(availableNow=True).option(
        "checkpointLocation", str(directory / "checkpoint")).start().awaitTermination()
    version = (directory / "metadata/version-hint.text").read_text()
    summary = json.loads((directory / f"metadata/v{version}.metadata.json").read_text())["snapshots"][-1]["summary"]
    if int(summary["total-records"]) - int(summary["total-position-deletes"]) != job["Rows"]:
        sys.exit(f"Spark's table does not have {job['Rows']} rows: {summary}")
    return int(summary["added-files-size"])


print(spark.sparkContext._gateway.proc.pid, flush=True)
for number, line in enumerate(sys.stdin):
    asked = json.loads(line)
    print(merge(asked) if asked["Mode"] == "upsert" else write(f"t{number}", asked), flush=True)
