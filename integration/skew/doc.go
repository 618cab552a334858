// Package skew runs nodes of this build beside nodes of the previous release, and on the data directories of all
// (build tag skew, make skew). Metadata is written in a format that all nodes read, and in the next one
// once the upgrade is finalized. Until then the earlier build can return.
//
// Start reading at upgrade_test.go.
package skew
