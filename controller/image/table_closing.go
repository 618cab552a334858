package image

import (
	"fmt"
	"time"

	"ottla/controller/record"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
)

// TableClosingTime is how long a deletion waits for a state.Closing to drain.
const TableClosingTime = 10 * time.Second

// closingName is an internal config of a topic, from record.LevelOfCustody on.
const closingName, closingFormat = "table.closing", "%d %t"

// TableClosing returns the Closing of a topic, or nil. Without tables it looks nothing up.
func (i *Image) TableClosing(id protocol.TopicID) *state.Closing {
	if i.TableCount() == 0 {
		return nil
	}
	t := i.TopicByID(id)
	if t == nil {
		return nil
	}
	value := i.Config(internalScope, t.Name)[closingName]
	if value == "" {
		return nil
	}
	c := new(state.Closing)
	if _, err := fmt.Sscanf(value, closingFormat, &c.Since, &c.Drained); err != nil {
		panic(err) // only TableClosingRecords writes it
	}
	return c
}

// TableClosingRecords returns the records that set TableClosing, if that changes it. c may be nil.
func (i *Image) TableClosingRecords(topic string, c *state.Closing) []*record.Record {
	if c == nil {
		return i.ownerRecords(topic, closingName, "")
	}
	return i.ownerRecords(topic, closingName, fmt.Sprintf(closingFormat, c.Since, c.Drained))
}
