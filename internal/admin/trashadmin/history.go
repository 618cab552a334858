package trashadmin

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// Holder is a topic that has had a name.
type Holder struct {
	ID      protocol.TopicID
	Live    bool
	Trashed *trash.Entry           // nil unless it is in the trash
	Backup  *topicrestore.Lifetime // nil unless the backup has it
}

// Until returns when an earlier holder was deleted, or last backed up.
func (h Holder) Until() time.Time {
	if h.Trashed != nil {
		return time.UnixMilli(h.Trashed.DeletedMs)
	}
	return h.Backup.Last
}

// History is what the cluster has under one name.
type History struct {
	Live    Holder   // zero if the name is free
	Earlier []Holder // oldest first
	// BackupErr says why the backup's topics are missing. An outage of the store must not keep a topic in the trash.
	BackupErr error
}

// backupTimeout is how long a restore from the trash waits for the list of the backup.
const backupTimeout = 3 * time.Second

// ReadHistory finds the topics that have or have had a name, as far as the caller may see them.
func ReadHistory(ctx context.Context, cl *kgo.Client, name string) (h History, _ error) {
	listed, err := listCurrent(ctx, cl, name)
	if err != nil {
		return h, err
	}
	for _, e := range listed.Topics {
		if e.Name == name {
			h.Earlier = append(h.Earlier, Holder{ID: e.ID, Trashed: &e})
		}
	}
	h.Live = Holder{ID: listed.Live, Live: !listed.Live.IsZero()}
	limit := admin.StorageCommandTimeout
	if len(h.Earlier) > 0 {
		limit = backupTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	listing, err := storageadmin.ListBackup(ctx, cl, name)
	h.BackupErr = err
	h.addLifetimes(listing.Topics)
	return h, nil
}

func (h *History) addLifetimes(lifetimes []topicrestore.Lifetime) {
	for _, life := range lifetimes {
		switch i := slices.IndexFunc(h.Earlier, func(other Holder) bool { return other.ID == life.ID }); {
		case life.ID == h.Live.ID:
			h.Live.Backup = &life
		case i >= 0:
			h.Earlier[i].Backup = &life
		default:
			h.Earlier = append(h.Earlier, Holder{ID: life.ID, Backup: &life})
		}
	}
	admin.SortStable(h.Earlier, func(a, b Holder) int { return a.Until().Compare(b.Until()) })
}

// Candidates returns the earlier holders that a restore without an id or a time can mean. That is each one in the
// trash, and those in the backup that were deleted later. Without any in the trash, it is the last one in the backup
// that the live topic has not outlived.
func (h History) Candidates() []Holder {
	if first := slices.IndexFunc(h.Earlier, func(e Holder) bool { return e.Trashed != nil }); first >= 0 {
		return h.Earlier[first:]
	}
	for _, e := range slices.Backward(h.Earlier) {
		if h.Live.Backup == nil || e.Backup.First.Before(h.Live.Backup.First) {
			return []Holder{e}
		}
	}
	return nil
}
