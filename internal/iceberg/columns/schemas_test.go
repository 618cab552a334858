package columns

import (
	"encoding/binary"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/registry/api"
)

// flood converts records with unknown ids and GUIDs.
func (f *fixture) flood(n int) {
	for i := range n {
		f.expect(withID(int32(1000+i), ""), "is not registered")
		f.expect(&Record{Value: fmt.Appendf([]byte{1}, "%016d", i)}, "is not registered")
	}
}

func TestOnlyTheTopicsSchemasAreAccepted(t *testing.T) {
	for _, c := range []struct {
		subjects       []string
		open, withACLs bool
	}{
		{[]string{"t-value"}, true, true},
		{[]string{":.eu:t-value"}, true, true},
		{[]string{"t-com.shop.R"}, true, true},
		{[]string{"com.shop.R"}, true, false},
		{[]string{"other-value", "com.shop.R", "t-com.shop.R"}, true, true},
		{[]string{"other-value", "other-com.shop.R", "t-key", "t-eu-value", "t-eu-com.shop.R"}, false, false},
	} {
		for hasACLs, accepted := range map[bool]bool{false: c.open, true: c.withACLs} {
			for _, flood := range []int{0, listAfter} {
				t.Run(fmt.Sprint(c.subjects, hasACLs, flood), func(t *testing.T) {
					f := newFixture(t)
					f.schemas.hasACLs = hasACLs
					for _, subject := range c.subjects {
						f.record(subject, "a")
					}
					_, err := f.registry.DeleteSubject(t.Context(), c.subjects[len(c.subjects)-1], false)
					f.check(err)
					f.flood(flood)
					f.expect(withID(1, "\x0e"), map[bool]string{true: "a=7", false: "id 1 is not registered"}[accepted])
				})
			}
		}
	}
}

func TestATitleMayHaveHyphens(t *testing.T) {
	for subject, want := range map[string]string{
		"new-order": "payload=7", "t-new-order": "payload=7", "other-new-order": "is not registered",
	} {
		f := newFixture(t)
		f.register(subject, api.Content{Type: "JSON", Text: `{"title":"new-order","type":"integer"}`})
		f.flood(listAfter)
		f.expect(withID(1, "7"), want)
	}
}

func TestAliasesAndContextsChooseTheSchema(t *testing.T) {
	f := newFixture(t)
	f.record("other-value", "secret")
	f.expect(f.record(":.eu:t-value", "a"), "schema_id=1 headers=[] a=7}")

	f = newFixture(t)
	r := f.record("other-value", "shared")
	f.check(f.registry.SetConfig(t.Context(), "t-value", api.Config{Settings: api.Settings{Alias: "other-value"}}))
	f.flood(listAfter)
	f.expect(r, "shared=7")
}

func TestAnUnavailableRegistryRejectsNothing(t *testing.T) {
	for _, failing := range []string{"/schemas/ids/2?", "/config", "/schemas/ids/2/subjects", "/subjects/part"} {
		f := newFixture(t)
		f.record("part", "a")
		f.register("t-Whole", api.Content{
			Text:       `{"type":"record","name":"Whole","fields":[{"name":"r","type":"R"}]}`,
			References: []api.Reference{{Name: "R", Subject: "part", Version: 1}},
		})
		for _, code := range []api.Code{api.NoCoordinator, api.Overloaded} {
			f.failing, f.failure = failing, api.Errorf(code, "later")
			f.expectError(withID(2, "\x0e"), errUnavailable)
		}
		f.failure = nil
		f.expect(withID(2, "\x0e"), "r={a=7}")
	}
}

func TestARegistryThatIsOffRejects(t *testing.T) {
	f := newFixture(t)
	f.failure = api.Errorf(api.NoRoute, "the registry is off")
	f.expect(withID(1, ""), "the registry is off")
}

func TestAKnownSchemaOutlastsAnOutageButNotItsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		r := f.record("t-value", "a")
		later := func(want string) {
			time.Sleep(staleAfter)
			f.commit(f.schema)
			f.expect(r, want)
		}
		later("a=7")
		f.failure = api.Errorf(api.NoCoordinator, "later")
		later("a=7")
		f.failure = nil
		for _, permanent := range []bool{false, true} {
			later("a=7")
			_, err := f.registry.DeleteSubject(t.Context(), "t-value", permanent)
			f.check(err)
		}
		later("is not registered")
	})
}

func TestRandomIDsCostFewRequests(t *testing.T) {
	f := newFixture(t)
	old := f.record("t-value", "a")
	f.calls = 0
	if f.flood(2000); f.calls > listAfter+3 {
		t.Errorf("the registry got %d requests", f.calls)
	}
	f.expectError(old, ErrNeedsColumns)
}

func TestAnIDWorksOnceItIsRegistered(t *testing.T) {
	f := newFixture(t)
	f.expect(withID(1, "\x0e"), "is not registered")
	r := f.record("t-value", "a")
	f.commit(f.schema)
	f.expect(r, "a=7")
}

func TestRandomMessageIndexesTakeBoundedMemory(t *testing.T) {
	f := newFixture(t)
	f.register("t-value", api.Content{Type: "PROTOBUF", Text: twoMessages})
	for i := range int64(2000) {
		f.expect(withID(1, string(binary.AppendVarint([]byte{2}, i+2))), "cannot be used")
		for _, s := range f.values.known {
			if len(s.plans)*planBytes > f.schemas.cacheBytes {
				t.Fatalf("the converter keeps %d plans", len(s.plans))
			}
		}
	}
}
