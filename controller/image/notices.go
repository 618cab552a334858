package image

import (
	"slices"
	"strings"
	"time"

	"ottla/controller/record"
)

// noticePrefix and a text name an internal config of the cluster. Its value is the time of the event.
const noticePrefix = "recovery.notice."

// noticePeriod is how long health repeats a notice.
const noticePeriod = 7 * 24 * time.Hour

// RecoveryNoticeRecords returns the records that add a text to RecoveryNotices, or renew it.
func (i *Image) RecoveryNoticeRecords(text string, now time.Time) []*record.Record {
	if i.MetadataLevel() < record.LevelOfCustody {
		return nil
	}
	return i.ownerRecords("", noticePrefix+text, now.UTC().Format(time.RFC3339))
}

// RecoveryNotices returns what the recoveries of the last seven days have undone or could not check, oldest first.
// An unclean election of __ottla_objects counts as a recovery.
func (i *Image) RecoveryNotices(now time.Time) (notices []string) {
	for name, value := range i.Config(internalScope, "") {
		text, isNotice := strings.CutPrefix(name, noticePrefix)
		if at, err := time.Parse(time.RFC3339, value); isNotice && err == nil && now.Sub(at) < noticePeriod {
			notices = append(notices, "at "+value+", "+text)
		}
	}
	slices.Sort(notices)
	return notices
}
