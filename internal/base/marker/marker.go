// Package marker has values that a public package writes and an internal package recognizes. They are no part of
// the Go API, but other nodes and the audit log depend on them.
package marker

import "context"

// NodeClientID is the client id of a node's SASL requests. It proves nothing.
const NodeClientID = "ottla"

// ConsoleClientID is the client id of the console's requests. It proves nothing either.
const ConsoleClientID = "ottla-console"

// Absence is the context of a log record which says that other nodes are gone. That is expected when a whole
// cluster stops, and otherwise the nodes that keep running report it, so a stopping node lowers its level.
var Absence = context.WithValue(context.Background(), new(int), nil)

// UnknownUser is the sasl.Failure.Cause for a clear-text password whose user does not exist.
const UnknownUser = "unknown user"

// SuccessorsTag is ottla's tagged field in a DescribeQuorum response that has observers. Its value is
// the node ids (int32 each) of the controllers without a vote that are not being decommissioned.
// A leader that sends it replaces a removed voter only with one of them.
const SuccessorsTag = 10_012

// MetadataFullTag is ottla's tagged field in a DescribeQuorum response while the metadata is too large for new
// partitions. Its value is the size of the newest snapshot in bytes, as an unsigned varint.
const MetadataFullTag = 10_013
