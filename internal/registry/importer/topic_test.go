package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// replayed describes the result of records that are written as key|value.
func replayed(lines ...string) string {
	s, err := FromTopic(func(yield func(*kgo.Record, error) bool) {
		for offset, line := range lines {
			key, value, _ := strings.Cut(line, "|")
			if !yield(&kgo.Record{Key: []byte(key), Value: []byte(value), Offset: int64(offset)}, nil) {
				return
			}
		}
	})
	if err != nil {
		return err.Error()
	}
	var words []string
	for _, v := range s.ordered() {
		if words = append(words, fmt.Sprintf("%s/%d=%d", v.Subject, v.Version, *v.ID)); v.Deleted {
			words = append(words, "deleted")
		}
	}
	return fmt.Sprint(words, s.modes, len(s.warnings))
}

func TestReplayOfARegistrysTopic(t *testing.T) {
	const (
		a1       = `{"keytype":"SCHEMA","subject":"a","version":1}|{"id":0,"schema":"\"int\"","references":null}`
		a2       = `{"keytype":"SCHEMA","subject":"a","version":2,"magic":1}|{"id":5,"schema":"\"long\""}`
		deleteA1 = `{"keytype":"DELETE_SUBJECT","subject":"a"}|{"subject":"a","version":1}`
	)
	for name, c := range map[string]struct {
		records []string
		want    string
	}{
		"soft deletion": {[]string{a1, a2, deleteA1}, "[a/1=0 deleted a/2=5] map[] 0"},
		"clearing": {
			[]string{a1, a2, deleteA1, `{"keytype":"CLEAR_SUBJECT","subject":null}|{}`}, "[a/2=5] map[] 0"},
		"tombstone with its key in another order": {
			[]string{a1, a2, `{"subject":"a","version":2,"magic":1,"keytype":"SCHEMA"}|`}, "[a/1=0] map[] 0"},
		"tombstone after compaction": {[]string{a1, `{"keytype":"SCHEMA","subject":"a","version":2}|`}, "[a/1=0] map[] 0"},
		"modes": {[]string{
			`{"keytype":"MODE","subject":null}|{"mode":"READONLY"}`,
			`{"keytype":"MODE","subject":"a"}|{"mode":"IMPORT"}`,
			`{"keytype":"MODE","subject":"a"}|`,
		}, "[] map[:READONLY] 0"},
		"Redpanda's lost race and deletion": {[]string{
			`{"keytype":"SCHEMA","subject":"a","version":1,"seq":0,"node":1}|{"id":1}`,
			`{"keytype":"SCHEMA","subject":"b","version":1,"seq":0,"node":2}|{"id":1}`,
			`{"keytype":"DELETE_SUBJECT","subject":"a","seq":2,"node":1}|{"subject":"a"}`,
		}, "[a/1=1 deleted] map[] 1"},
		"Redpanda's topic with other offsets": {[]string{`{"keytype":"MODE","seq":4}|{}`}, errCopied.Error()},
		"foreign records": {
			[]string{`{"keytype":"NOOP"}|`, "x|y", a1, `{"keytype":"SCHEMA"}|{}`, a2[:70]}, "[a/1=0] map[] 3"},
		"another topic": {[]string{"x|y"}, "it has no records of a schema registry"},
	} {
		if got := replayed(c.records...); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestIDsThatCompactionMayHaveRemovedAreReserved(t *testing.T) {
	version := []byte(`{"keytype":"SCHEMA","subject":"a","version":1}`)
	for want, last := range map[int32]*kgo.Record{
		5: {Offset: 1, Key: []byte(`{"keytype":"NOOP"}`)},
		6: {Offset: 1, Key: []byte(`{"keytype":"SCHEMA","subject":"a","version":2}`)},
		8: {Offset: 4, Key: []byte(`{"keytype":"NOOP"}`)},
	} {
		s, err := FromTopic(func(yield func(*kgo.Record, error) bool) {
			_ = yield(&kgo.Record{Key: version, Value: []byte(`{"id":5}`)}, nil) && yield(last, nil)
		})
		if err != nil {
			t.Fatal(err)
		}
		if len(s.lastIDs) != 1 || s.lastIDs[""] != want {
			t.Errorf("with %s at offset %d, the highest ids are %v, want %d", last.Key, last.Offset, s.lastIDs, want)
		}
	}
}
