// Package table writes one Iceberg table of format version 2.
//
// A Table is one immutable version. Next uploads its successor, which readers cannot find until the caller has
// swapped its Object into the cluster's metadata. Announce then shows it to readers without a catalog.
//
// # Files
//
//	data/oVERSION-sSCHEMA-RANDOM.parquet            a data file or a position delete file
//	metadata/oVERSION-KIND-dDUE-sSCHEMA-HASH.avro   a manifest; see label
//	metadata/oVERSION-list-SIZE-HASH.avro           a manifest list
//	metadata/VERSION-HASH.metadata.json             oVERSION-HASH under Policy.LegacyNames
//	metadata/vVERSION.metadata.json                 its announced copy
//	metadata/version-hint.text
//
// No version above VERSION adds a file, so a file that a version from VERSION on does not need is garbage for good.
// HASH is that of the content, since neither JSON nor Avro with deflate has a checksum.
//
// # Snapshots
//
// An append snapshot adds fresh manifests, which list only its new files, and reads nothing. The work of Merge becomes
// a replace snapshot, which incremental readers skip. An Overwrite removes rows.
//
// Merge distributes the entries of fresh manifests. Files that will never be merged go to final manifests, which
// double in size up to a limit and are then left alone. Small files go to leaves: manifests that each cover a range of
// partitions, and split and join like the leaves of a B-tree. So one leaf has all that is needed to merge a partition's
// files, however late they came, and its name says when that is due.
//
// Only the manifest list grows with the table, by a line for thousands of large files or a hundred days. Unreferenced,
// Check and the one commit that follows a moved store read every manifest of one snapshot, one at a time.
package table
