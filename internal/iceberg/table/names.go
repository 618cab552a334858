package table

import (
	"fmt"
	"path"
	"strings"
)

// The names of a table's files, relative to its directory.
const (
	dataPattern      = "data/o%d-s%d-%16s.parquet"
	manifestPattern  = "metadata/o%d-%c-d%d-s%d-%16s.avro"
	listPattern      = "metadata/o%d-list-%d-%16s.avro"
	metadataPattern  = "metadata/%05d-%16s.metadata.json"
	legacyPattern    = "metadata/o%d-%16s.metadata.json" // see Policy.LegacyNames
	announcedPattern = "metadata/v%d.metadata.json"
	hintName         = "metadata/version-hint.text"
)

// CatalogDirectory, after a table's directory, is for the metadata files of its copy in an external catalog.
const CatalogDirectory = "/catalog/"

// name is what the name of a file says. It is zero for a file that ottla has not written.
type name struct {
	pattern  string
	version  int64
	legacy   bool  // a metadata file with a name of legacyPattern
	schemaID int32 // of a data file
	size     int64 // of a manifest list
	label    label // of a manifest
}

// split divides a key or a location into the table's directory and the last two elements.
func split(key string) (directory, relative string) {
	parent, _ := path.Split(key)
	directory, _ = path.Split(strings.TrimSuffix(parent, "/"))
	return strings.TrimSuffix(directory, "/"), key[len(directory):]
}

// parseName takes a key or a location.
func parseName(key string) name {
	_, relative := split(key)
	var n name
	var hash string
	matches := func(pattern string, parts ...any) bool {
		n, hash = name{pattern: pattern}, ""
		_, err := fmt.Sscanf(relative+"/", pattern+"/", parts...) // the slash anchors the end
		return err == nil && n.version >= 0 && strings.Trim(hash, "0123456789abcdef") == ""
	}
	if matches(legacyPattern, &n.version, &hash) {
		return name{pattern: metadataPattern, version: n.version, legacy: true}
	}
	if matches(strings.Replace(metadataPattern, "%05d", "%d", 1), &n.version, &hash) { // a width limits a scan
		return name{pattern: metadataPattern, version: n.version}
	}
	if matches(dataPattern, &n.version, &n.schemaID, &hash) ||
		matches(manifestPattern, &n.version, &n.label.kind, &n.label.dueMs, &n.label.schemaID, &hash) ||
		matches(listPattern, &n.version, &n.size, &hash) ||
		matches(announcedPattern, &n.version) ||
		matches(hintName) {
		return n
	}
	return name{}
}

// nameOf is like parseName, but knows only the keys in the table's directory.
func (t *Table) nameOf(key string) name {
	if directory, _ := split(key); directory != t.directory {
		return name{}
	}
	return parseName(key)
}

func (t *Table) key(pattern string, parts ...any) string {
	return t.directory + "/" + fmt.Sprintf(pattern, parts...)
}

// keyOf returns the key of one of the table's files, whatever the store's URL was when the location was written.
func (t *Table) keyOf(location string) string {
	_, relative := split(location)
	return t.directory + "/" + relative
}
