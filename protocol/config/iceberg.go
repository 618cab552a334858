package config

import (
	"strings"

	"ottla/internal/base/tableconfig"
)

// IcebergMode is the topic config that gives a topic an Iceberg table.
const IcebergMode = "ottla.iceberg.mode"

// The values of IcebergMode.
const (
	TableDisabled = "disabled"
	TableKeyValue = "key_value"
	TableSchema   = "schema"
	TableJSON     = "json"
)

// TableMode returns the IcebergMode of a topic with these overrides. No broker default can change it. TableJSON
// counts as TableSchema, from which it differs only for values that have no schema.
func TableMode(overrides map[string]string) string {
	if TableFollowsJSON(overrides) {
		return TableSchema
	}
	if mode := strings.TrimSpace(overrides[IcebergMode]); mode == TableKeyValue || mode == TableSchema {
		return mode
	}
	return TableDisabled
}

// TableModeAsSet is TableMode for display: it tells TableJSON from TableSchema.
func TableModeAsSet(overrides map[string]string) string {
	if TableFollowsJSON(overrides) {
		return TableJSON
	}
	return TableMode(overrides)
}

// TableFollowsJSON reports whether a topic with these overrides has the IcebergMode TableJSON.
func TableFollowsJSON(overrides map[string]string) bool {
	return strings.TrimSpace(overrides[IcebergMode]) == TableJSON
}

var icebergTopicRows = []topicRow{
	{row{IcebergMode, String, TableDisabled, ClusterWide, applied,
		oneOf(TableDisabled, TableKeyValue, TableSchema, TableJSON),
		"Copies the committed records to the Iceberg table ottla.TOPIC in the object store: 'key_value' keeps keys " +
			"and values as bytes, 'schema' makes columns from their schemas, and 'json' also from JSON that has none."}, ""},
	{row{tableconfig.Upsert, Boolean, "false", ClusterWide, applied, nil,
		"Gives the Iceberg table one row for each key. Tombstones and Debezium's deletes remove it."}, ""},
	{row{tableconfig.PartitionBy, String, "day", ClusterWide, applied, tableconfig.CheckPartitioning,
		"How the Iceberg table's new files are partitioned: none, hour, day or month of the record's timestamp, " +
			"COLUMN, or hour(COLUMN), day(COLUMN) or month(COLUMN). An upsert table is not partitioned."}, ""},
	{row{tableconfig.RetentionMs, Long, "-1", ClusterWide, applied, atLeast(-1),
		"The age, by the record's timestamp, at which rows leave the Iceberg table and its side table. -1 keeps " +
			"them. Milliseconds."}, ""},
}

var icebergRows = []row{
	{"ottla.iceberg.commit.interval.ms", Long, "60000", ClusterWide, applied, atLeast(10),
		"How often new records are committed to Iceberg tables. Milliseconds."},
	{"ottla.iceberg.snapshot.retention.ms", Long, "14400000", ClusterWide, applied, atLeast(0),
		"How long a table's snapshot stays readable after a newer one has replaced it. Milliseconds."},
	{"ottla.iceberg.snapshots.max", Int, "300", ClusterWide, applied, between(1, 10_000),
		"The most snapshots that a table keeps. Beyond it, the oldest expire before their retention ends."},
	{"ottla.iceberg.file.mode", String, "0600", ReadOnly, applied, oneOf("0600", "0640", "0644"),
		"Mode of the new files of Iceberg tables in a directory store: 0640 lets their group read them, and 0644 " +
			"every user, regardless of ACLs. The journal and tiered objects always have 0600."},
	{"ottla.iceberg.catalog.url", Password, null, ReadOnly, applied, nil,
		"URL of an external Iceberg REST catalog, which gets each version of each table."},
	{"ottla.iceberg.catalog.warehouse", String, "", ReadOnly, applied, nil,
		"The warehouse in the catalog at ottla.iceberg.catalog.url."},
	{"ottla.iceberg.catalog.token", Password, null, ReadOnly, applied, nil,
		"A bearer token for the catalog at ottla.iceberg.catalog.url."},
	{"ottla.iceberg.catalog.credential", Password, null, ReadOnly, applied, nil,
		"OAuth client credentials, as ID:SECRET, for the catalog at ottla.iceberg.catalog.url."},
	{"ottla.iceberg.catalog.oauth.scope", String, "", ReadOnly, applied, nil,
		"The scope that ottla.iceberg.catalog.credential asks for. Empty means 'catalog'."},
	{"ottla.iceberg.catalog.oauth.url", Password, null, ReadOnly, applied, nil,
		"The token endpoint for ottla.iceberg.catalog.credential, if it is not the catalog's own."},
	{"ottla.iceberg.catalog.signing.name", String, "", ReadOnly, applied, nil,
		"The AWS service, glue or s3tables, behind an ottla.iceberg.catalog.url that is not Amazon's, such as an " +
			"emulator's. Requests are signed for it with the store's credentials and region."},
}
