package state

import (
	"time"

	"ottla/protocol"
)

// ClosingTime is how long a deletion waits for a Closing to drain.
const ClosingTime = 10 * time.Second

// Closing is the step before the deletion of a topic that writes to a table. While it lasts, the leaders refuse
// new records. The table's committer ends it shortly after ClosingTime, unless the topic has been deleted.
type Closing struct {
	Since   protocol.Offset // in the metadata log; it tells one Closing from the next
	Drained bool            // the table has all records, so the topic may be deleted
}

// BehindError refuses the deletion of records that a table lacks. It wraps the error for the client.
type BehindError struct {
	Before protocol.Offset // the offset that the deletion has named, or for -1 the high watermark
	Err    error
}

func (e *BehindError) Error() string { return e.Err.Error() }
func (e *BehindError) Unwrap() error { return e.Err }
