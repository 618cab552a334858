package columns

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// Each case registers the fields of its versions. Records of the first and the last then arrive, in both orders.
func TestOnlyARenamedProtobufFieldSharesAColumn(t *testing.T) {
	const price, cost, quantity = "int64 price = 2;", "int64 cost = 2;", "int64 quantity = 2;"
	for name, c := range map[string]struct {
		versions []string
		purge    int32 // a version that is permanently deleted
		shared   bool
	}{
		"renamed":             {versions: []string{price, quantity}, shared: true},
		"renamed twice":       {versions: []string{price, cost, quantity}, shared: true},
		"then renumbered":     {versions: []string{price, quantity, "int64 quantity = 3;"}, shared: true},
		"number used again":   {versions: []string{price, "", quantity}},
		"again, then renamed": {versions: []string{price, "", cost, quantity}},
		"unknown version":     {versions: []string{price, cost, quantity}, purge: 2},
		"another type":        {versions: []string{price, "int32 quantity = 2;"}},
		"shifted":             {versions: []string{price + "bool b = 3;", quantity + "bool b = 4;"}},
	} {
		for _, nested := range []bool{false, true} {
			for _, newFirst := range []bool{false, true} {
				t.Run(fmt.Sprint(name, nested, newFirst), func(t *testing.T) {
					message, document := "int32 id = 1; %s", "%s"
					if nested {
						message, document = "message N { int32 id = 1; %s } repeated N n = 1;", `{"n":[%s]}`
					}
					f := newFixture(t)
					var first *Record
					for _, fields := range c.versions {
						f.register("t-value", protobufMessage(fmt.Sprintf(message, fields)))
						if first == nil {
							first = f.encode("t-value", "", fmt.Sprintf(document, `{"price":7}`))
						}
					}
					last := f.encode("t-value", "", fmt.Sprintf(document, `{"quantity":4}`))
					if c.purge > 0 {
						f.check(f.registry.DeleteVersion(t.Context(), "t-value", c.purge, false))
						f.check(f.registry.DeleteVersion(t.Context(), "t-value", c.purge, true))
					}
					ofFirst, ofLast := "price", "quantity"
					switch {
					case c.shared && newFirst:
						ofFirst = ofLast
					case c.shared:
						ofLast = ofFirst
					}
					if newFirst {
						f.expect(last, ofLast+"=4")
					}
					f.expect(first, ofFirst+"=7")
					f.expect(last, ofLast+"=4")
					f.commit(throughJSON(t, f.schema))
					got := strings.Join(Renames(f.schema), " ")
					if both := strings.Contains(got, "price") && strings.Contains(got, "quantity"); both != c.shared {
						t.Errorf("the reported renames are %q", got)
					}
					f.expect(first, ofFirst+"=7")
				})
			}
		}
	}
}

func TestAnImportThatSkipsAVersionRenamesNothing(t *testing.T) {
	for imported, want := range map[int32]string{2: "price=4", 4: "quantity=4"} {
		f := newFixture(t)
		for _, fields := range []string{"int64 price = 1;", "int64 quantity = 1;", "", "int64 quantity = 1; bool b = 2;"} {
			f.register("m", protobufMessage(fields))
		}
		importing := func(version int32) api.Content {
			return api.Content{
				Type: schema.Protobuf, Text: `syntax = "proto3"; import "m.proto"; message Outer { M m = 1; }`,
				References: []api.Reference{{Name: "m.proto", Subject: "m", Version: version}},
			}
		}
		f.register("t-value", importing(1))
		f.expect(f.encode("t-value", "", `{"m":{"price":7}}`), "price=7")
		f.register("t-value", importing(imported))
		f.expect(f.encode("t-value", "", `{"m":{"quantity":4}}`), want)
	}
}

func TestARenameWaitsForTheHistoryOfItsSubject(t *testing.T) {
	f := newFixture(t)
	f.register("t-M", protobufMessage("int64 price = 1;"))
	f.expect(f.encode("t-M", "", `{"price":7}`), "price=7")
	f.register("t-M", protobufMessage("int64 cost = 1;"))
	renamed := f.encode("t-M", "", `{"cost":4}`)
	f.failure, f.failing = errors.New("down"), "/subjects/"
	f.expectError(renamed, errUnavailable)
	f.failure = nil
	f.expect(renamed, "price=4")
}

func TestNumbersThatAnEarlierReleaseHasStoredMatchNothing(t *testing.T) {
	f := newFixture(t)
	old := structOf("price:long")
	old.Fields[0].Identities = []string{"name:price", "number:M.1"}
	f.commit(mustEvolve(t, f.schema, old).schema)
	for fields := range strings.SplitSeq("int64 price = 1;|bool b = 2;|int64 quantity = 1;", "|") {
		f.register("t-value", protobufMessage(fields))
	}
	f.expect(f.encode("t-value", "", `{"quantity":4}`), "quantity=4")
}

func TestAColumnThatAnEarlierReleaseHasSharedByNumberIsReported(t *testing.T) {
	table := structOf("price:long alias:long")
	table.Fields[0].Identities = []string{"name:price", "number:M.1", "name:quantity"}
	table.Fields[1].Identities = []string{"name:alias", "name:avro"}
	const want = "Column price takes the values of the fields price and quantity."
	if got := Renames(table); len(got) != 1 || got[0] != want {
		t.Errorf("got %q", got)
	}
}
