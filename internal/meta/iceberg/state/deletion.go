package state

import "ottla/protocol"

// Closing is the step before the deletion of a topic that writes to a table. While it lasts, the leaders refuse
// new records. The table's committer ends it shortly after image.TableClosingTime, unless the topic is gone.
type Closing struct {
	Since   protocol.Offset // in the metadata log; it tells one Closing from the next
	Drained bool            // the table has all records, so the topic may be deleted
}
