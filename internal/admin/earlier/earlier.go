// Package earlier finds the topics in the trash and in the backup that had a name before.
package earlier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/async"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// patience is all that a slow quorum or store may delay the caller's own work.
const patience = 2 * time.Second

// Notes returns a clause for each of the names that another topic in the trash has. It asks the backup only about the
// names that no topic has now. The brokers show only what the caller may describe.
//
// A note is advice beside the caller's own work, which reports an outage. So a source that fails has no notes.
func Notes(ctx context.Context, cl *kgo.Client, names ...string) map[string]string {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, admin.LeaderWait(ctx, patience))
	defer cancel()
	trashed, err := trashadmin.List(ctx, cl)
	if errors.Is(err, trashadmin.ErrNoTrash) {
		return nil
	}
	deleted := map[string]trash.Entry{}
	for _, e := range trashed.Topics { // the newest comes last
		if !e.Repartitioned {
			deleted[e.Name] = e
		}
	}
	notes, unknown := map[string]string{}, unknownNames(ctx, cl, names)
	for _, name := range names {
		e, inTrash := deleted[name]
		if !inTrash {
			continue
		}
		which := "another"
		if unknown[name] {
			which = "an earlier"
		}
		notes[name] = fmt.Sprintf("the trash has %s topic %s, deleted at %s; %s", which, name,
			admin.FormatMoment(time.UnixMilli(e.DeletedMs)), howToRestore(name, e.ID))
		delete(unknown, name)
	}
	for name, t := range lastInBackup(ctx, cl, unknown) {
		notes[name] = fmt.Sprintf("the backup has an earlier topic %s, as of %s; %s", name, admin.FormatMoment(t.Last),
			howToRestore(name, t.ID))
	}
	return notes
}

// howToRestore also holds if several topics have had the name, or the caller is about to take it.
func howToRestore(name string, id protocol.TopicID) string {
	return fmt.Sprintf(`"ottla topic restore %s" brings it back %s`, admin.ShellName(name, "--id="+id.String()),
		topicrestore.IfNameTaken)
}

// unknownNames returns the names that no topic has.
func unknownNames(ctx context.Context, cl *kgo.Client, names []string) map[string]bool {
	// A request's context does not interrupt the handshake with a frozen broker.
	resp, err := async.Run(ctx, func() (*kmsg.MetadataResponse, error) {
		return admin.MetadataRequest(names...).RequestWith(ctx, cl)
	})
	if err != nil {
		return nil
	}
	unknown := map[string]bool{}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			unknown[*t.Topic] = true
		}
	}
	return unknown
}

// lastInBackup returns, for the names that the backup has, the newest topic of that name.
func lastInBackup(ctx context.Context, cl *kgo.Client, names map[string]bool) map[string]topicrestore.Lifetime {
	if len(names) == 0 {
		return nil
	}
	listed, err := storageadmin.ListBackup(ctx, cl, "")
	if err != nil {
		return nil
	}
	last := map[string]topicrestore.Lifetime{}
	for _, t := range listed.Topics {
		if names[t.Name] && t.Last.After(last[t.Name].Last) {
			last[t.Name] = t
		}
	}
	return last
}
