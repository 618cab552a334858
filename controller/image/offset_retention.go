package image

import (
	"strconv"
	"time"

	"ottla/controller/record"
)

// The internal config that holds OffsetRetentionStart, in Unix milliseconds.
const offsetRetention, offsetRetentionStart = "/offsets", "retention.start.ms"

// OffsetRetentionStart is when the cluster was restored, or upgraded to record.LevelOfOffsetExpiry. The retention of
// committed offsets counts from then at the earliest. It is the zero time if neither has happened.
func (i *Image) OffsetRetentionStart() time.Time {
	value := i.Config(internalScope, offsetRetention)[offsetRetentionStart]
	if value == "" {
		return time.Time{}
	}
	ms, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		panic(err) // only OffsetRetentionRecords writes it
	}
	return time.UnixMilli(ms)
}

// OffsetRetentionRecords returns the records that set OffsetRetentionStart.
func (i *Image) OffsetRetentionRecords(start time.Time) []*record.Record {
	return i.ownerRecords(offsetRetention, offsetRetentionStart, strconv.FormatInt(start.UnixMilli(), 10))
}
