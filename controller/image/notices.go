package image

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// noticePrefix and a Notice in JSON name an internal config of the cluster. Its value is the time of the event.
// config.RecoveryIncomplete is set while there are any, so that an operator can dismiss them by unsetting it.
const noticePrefix = "recovery.notice."

// Notice is something that a recovery has undone or could not check. An unclean election of __ottla_objects counts
// as a recovery.
type Notice struct {
	At       string `json:"-"` // RFC 3339
	Text     string
	Subjects []NoticeSubject `json:",omitempty"` // sorted by name
	Omitted  int             `json:",omitempty"` // counts further subjects
	Remedy   string          `json:",omitempty"`
	// Access says that users may have rights that they should not have, or lack some.
	Access bool `json:",omitempty"`
}

// NoticeSubject is a topic, an ACL or a credential in a Notice.
type NoticeSubject struct {
	Name string
	// Needs is what a reader must be allowed to describe to see Name. It is zero if Describe on the cluster suffices.
	Needs protocol.Resource `json:",omitzero"`
}

// Message returns the notice for a reader with Describe on the cluster. It counts the subjects that it cannot name.
func (n Notice) Message(mayDescribe func(protocol.Resource) bool) string {
	var names []string
	for _, s := range n.Subjects {
		if s.Needs == (protocol.Resource{}) || mayDescribe(s.Needs) {
			names = append(names, s.Name)
		}
	}
	hidden := len(n.Subjects) - len(names)
	names = slices.Compact(names)
	if hidden > 0 {
		names = append(names, fmt.Sprintf("%d that you may not describe", hidden))
	}
	if n.Omitted > 0 {
		names = append(names, fmt.Sprintf("and %d more", n.Omitted))
	}
	message := "at " + n.At + ", " + n.Text
	if len(names) > 0 {
		message += ": " + strings.Join(names, ", ") + ". " + n.Remedy
	}
	return message
}

// RecoveryNoticeRecords returns the records that add a notice to RecoveryNotices, or renew it.
func (i *Image) RecoveryNoticeRecords(n Notice, now time.Time) []*record.Record {
	if i.MetadataLevel() < record.LevelOfCustody {
		return nil
	}
	encoded, _ := json.Marshal(n) // strings and numbers always encode
	return []*record.Record{
		record.Of(&record.Config{ResourceType: int32(config.Broker), Name: config.RecoveryIncomplete, Value: new("true")}),
		internalConfig(noticePrefix+string(encoded), now.UTC().Format(time.RFC3339)),
	}
}

// RecoveryDismissalRecords returns the records that delete all notices.
func (i *Image) RecoveryDismissalRecords() (records []*record.Record) {
	for _, name := range i.noticeNames() {
		records = append(records, i.ownerRecords("", name, "")...)
	}
	return records
}

// RecoveryNotices returns the notices that no operator has dismissed.
func (i *Image) RecoveryNotices() (notices []Notice) {
	if i.Config(config.Broker, "")[config.RecoveryIncomplete] == "" {
		return nil
	}
	for _, name := range i.noticeNames() {
		n := Notice{At: i.Config(internalScope, "")[name]}
		if err := json.Unmarshal([]byte(name[len(noticePrefix):]), &n); err != nil {
			n.Text = "a recovery left a notice that cannot be read: " + err.Error()
		}
		notices = append(notices, n)
	}
	return notices
}

func (i *Image) noticeNames() []string {
	names := slices.Sorted(maps.Keys(i.Config(internalScope, "")))
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, noticePrefix) })
}
