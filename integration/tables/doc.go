// Package tables reads the Iceberg tables of real processes with pyiceberg, DuckDB, ClickHouse and Spark. It is built
// only with the tag "tables": run `make tables`.
package tables
