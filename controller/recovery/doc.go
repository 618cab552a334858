// Package recovery implements `ottla cluster recover` on the log directories of a stopped node. Recover
// makes the node the only voter of a new quorum, and Rejoin prepares another survivor to join that
// quorum with its partitions. See DESIGN.md.
package recovery
