package image

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"strings"

	"ottla/controller/record"
)

// AccessKey lets a client of the SQS API act as a user. It is immutable. Printing or logging it does not show
// the secret.
type AccessKey struct {
	ID        string
	User      string // a principal's name, without its type
	Secret    string `json:"-"`
	CreatedMs int64
}

// Format prints the key without its secret, whatever the verb.
func (k AccessKey) Format(f fmt.State, _ rune) { fmt.Fprintf(f, "access key %s of %q", k.ID, k.User) }

// LogValue implements slog.LogValuer.
func (k AccessKey) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(k)) }

// AccessKey returns the key with that id; nil if there is none.
func (i *Image) AccessKey(id string) *AccessKey {
	return i.accessKeys.shard(maphash.String(seed, id))[id]
}

// AccessKeys returns the keys that match, sorted by user and age.
func (i *Image) AccessKeys(matches func(user, id string) bool) (keys []*AccessKey) {
	for _, k := range i.accessKeys.all() {
		if matches(k.User, k.ID) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b *AccessKey) int {
		return cmp.Or(strings.Compare(a.User, b.User), cmp.Compare(a.CreatedMs, b.CreatedMs), strings.Compare(a.ID, b.ID))
	})
	return keys
}

// AccessKeyCount returns the number of keys.
func (i *Image) AccessKeyCount() int { return i.accessKeys.count }

func (i *Image) accessKeyRecords() (rs []*record.Record) {
	for _, k := range i.AccessKeys(func(_, _ string) bool { return true }) {
		rs = append(rs, record.Of(&record.AccessKey{Id: k.ID, User: k.User, Secret: k.Secret, CreatedMs: k.CreatedMs}))
	}
	return rs
}

func (e *editor) setAccessKey(k *record.AccessKey) {
	key := &AccessKey{ID: k.Id, User: k.User, Secret: k.Secret, CreatedMs: k.CreatedMs}
	e.accessKeys.set(maphash.String(seed, k.Id), k.Id, key)
}

func (e *editor) removeAccessKey(k *record.AccessKeyRemoval) {
	e.accessKeys.remove(maphash.String(seed, k.Id), k.Id)
}
