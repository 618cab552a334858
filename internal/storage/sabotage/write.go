package sabotage

import "ottla/log/sabotage"

// Bugs in the write path of diskless topics.
const (
	// WriteIgnoresFailedPut sends pointers to an object whose PUT has failed.
	WriteIgnoresFailedPut sabotage.Bug = "write-ignores-failed-put"
	// WriteAcksUncommitted acknowledges a pointer whose leader was deposed before the commit.
	WriteAcksUncommitted sabotage.Bug = "write-acks-uncommitted"
	// WriteOvertakesRetry accepts the batches that a producer has sent behind a failed one.
	WriteOvertakesRetry sabotage.Bug = "write-overtakes-retry"
	// WriteOvertakesUpload appends an ordinary batch while earlier ones of its connection are being uploaded.
	WriteOvertakesUpload sabotage.Bug = "write-overtakes-upload"
)

// Write lists the bugs in the write path of diskless topics.
var Write = []sabotage.Bug{WriteIgnoresFailedPut, WriteAcksUncommitted, WriteOvertakesRetry, WriteOvertakesUpload}
