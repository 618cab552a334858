package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/group/runtime"
	"ottla/internal/registry/api"
)

func describe(s *State) string {
	next, _, err := s.NextID(api.DefaultContext, 0)
	text := fmt.Sprintln(s.Size(), next, err, len(s.uses), len(s.referrers), len(s.byGUID), len(s.byDigest))
	for _, subject := range s.Subjects() {
		for _, v := range s.Versions(subject) {
			text += fmt.Sprintln(v.SubjectVersion, v.Deleted, *v.Schema, len(s.Uses(v.Schema)))
		}
	}
	return text
}

// randomChanges registers, deletes or configures as the API does.
func randomChanges(r *rand.Rand, s *State) []Change {
	name := api.SubjectVersion{Subject: fmt.Sprint("s", r.IntN(3)), Version: 1 + r.Int32N(3)}
	switch v := s.Version(name); {
	case r.IntN(8) == 0:
		return []Change{PutConfig(name.Subject, api.Config{Level: "NONE"}), PutMode(name.Subject, api.Import)}
	case v == nil:
		id := r.Int32N(6)
		if old := s.Schema(api.DefaultContext, id); old != nil {
			return []Change{PutVersion(Version{SubjectVersion: name, Schema: old})}
		}
		added := &Schema{Context: api.DefaultContext, ID: id}
		added.Text, added.References = fmt.Sprint(r.Int()), []api.Reference{{Subject: "r", Version: id}}
		added.GUID, added.Digest = added.ComputeGUID(), Digest{added.ComputeGUID()}
		return []Change{PutSchema(added), PutVersion(Version{SubjectVersion: name, Schema: added})}
	case !v.Deleted:
		return []Change{PutVersion(Version{SubjectVersion: name, Schema: v.Schema, Deleted: true})}
	case len(s.Uses(v.Schema)) > 1:
		return []Change{DeleteVersion(v), DeleteConfig(name.Subject), DeleteMode(name.Subject)}
	default:
		context := PutContext(api.DefaultContext, s.Context(api.DefaultContext))
		return []Change{context, DeleteVersion(v), DeleteSchema(v.Schema)}
	}
}

func TestACompactedLogGivesTheSameState(t *testing.T) {
	for seed := range uint64(200) {
		r, live := rand.New(rand.NewPCG(seed, 0)), NewState()
		var records []runtime.Record
		for range 60 {
			changes := randomChanges(r, live)
			live.Apply(changes...)
			for _, c := range changes {
				record, err := c.encode()
				if err != nil {
					t.Fatal(err)
				}
				records = append(records, record)
			}
		}
		m, cleaned := &machine{state: NewState()}, r.IntN(len(records))
		for i, record := range records {
			sameKey := func(later runtime.Record) bool { return string(later.Key) == string(record.Key) }
			if i < cleaned && (record.Value == nil || slices.ContainsFunc(records[i+1:], sameKey)) {
				continue
			}
			if err := m.Apply(0, record); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := describe(m.state), describe(live); got != want {
			t.Fatalf("seed %d: replayed\n%swant\n%s", seed, got, want)
		}
	}
}

func TestARecordThatIsNotUnderstoodStopsTheLoad(t *testing.T) {
	for key, want := range map[string]string{
		`{"type":"newer"}`: "unknown type", `{"type":"schema"}`: "invalid value", `{`: "invalid key",
	} {
		err := (&machine{state: NewState()}).Apply(0, runtime.Record{Key: []byte(key), Value: []byte("[")})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestTheErrorForACorruptRecordNamesNoSubject(t *testing.T) {
	for _, kind := range []string{versionType, "newer"} {
		r, err := Change{key: key{Type: kind, Name: "hiv-tests-value"}}.encode()
		if err != nil {
			t.Fatal(err)
		}
		r.Value = []byte("{")
		if _, err := decode(r); err == nil || strings.Contains(err.Error(), "hiv") {
			t.Errorf("the type %s gives %v", kind, err)
		}
	}
}
