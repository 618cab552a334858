package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// grants are ACLs such as "Describe:orders". Nil allows everything.
type grants []string

func (g grants) Allowed(op protocol.Operation, on protocol.Resource) bool {
	return g == nil || slices.Contains(g, op.Name()+":"+on.Name)
}

func (grants) Denied(protocol.Operation, protocol.Resource) {}

type fixture struct {
	t      *testing.T
	state  *store.State
	env    Environment
	losses int32
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, state: store.NewState()}
	f.env = Environment{
		Access: grants(nil), Parser: NewParser(1 << 20), Losses: func() int32 { return f.losses }, MaxBytes: 1 << 30,
		Now: time.UnixMilli(7), ClusterID: "abc", Version: "1.2.3",
	}
	return f
}

// do returns the body of a success, or else the error's code and message.
func (f *fixture) do(method, target, body string) string {
	var response []byte
	var changes []store.Change
	call, err := NewCall(api.Request{Method: method, Target: target, Body: []byte(body)})
	if err == nil {
		response, changes, err = call.Decide(f.t.Context(), f.env, f.state)
	}
	switch {
	case err != nil && api.CodeOf(err) == 0:
		f.t.Fatalf("%s %s %s: %v", method, target, body, err)
	case err != nil:
		return fmt.Sprintf("error %d %v", api.CodeOf(err), err)
	case len(changes) > 0 && !call.Writes():
		f.t.Errorf("%s %s has changed the state", method, target)
	}
	f.state.Apply(changes...)
	return string(response)
}

// matches compares with a pattern in which "..." stands for anything.
func matches(got, pattern string) bool {
	pattern = strings.ReplaceAll(regexp.QuoteMeta(pattern), `\.\.\.`, ".*")
	return regexp.MustCompile(`(?s)^` + pattern + "$").MatchString(got)
}

// TestScripts runs the files of testdata. Their lines are
//
//	METHOD TARGET [BODY] => PATTERN
//	let NAME TEXT    makes $NAME in a body the field "schema" with that text
//	as [GRANT...]    sets the user's ACLs; without any, the user may do everything
//	lose             counts a restore
func TestScripts(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no scripts")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			script, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			f, schemas := newFixture(t), map[string]string{}
			for i, line := range strings.Split(strings.ReplaceAll(string(script), "\n  ", " "), "\n") {
				switch word, rest, _ := strings.Cut(line, " "); word {
				case "", "#":
				case "let":
					name, text, _ := strings.Cut(rest, " ")
					schemas[name] = `"schema":` + string(jsonOf(text))
				case "as":
					f.env.Access = append(grants(nil), strings.Fields(rest)...)
				case "lose":
					f.losses++
				default:
					request, want, _ := strings.Cut(rest, " =>")
					target, body, _ := strings.Cut(request, " ")
					got := f.do(word, target, os.Expand(body, func(name string) string { return schemas[name] }))
					if !matches(got, strings.TrimSpace(want)) {
						t.Errorf("step %d: %s\ngot %s", i+1, line, got)
					}
				}
			}
		})
	}
}

func TestLimitsAreNamedAndNothingIsStored(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct{ subject, body, want string }{
		{"s", `{"schema":"` + strings.Repeat("a", 1<<20+1) + `"}`, "error 42209 ...1048576..."},
		{"s", `{"schema":"` + strings.Repeat("[", 100_000) + `"}`, "error 42201 ...100..."},
		{"s", `{"ruleSet":{"domainRules":[` + strings.Repeat("{},", 100_000) + `{}]}}`, "error 42209 ...131072..."},
		{strings.Repeat("s", 513), `{"schema":"\"int\""}`, "error 42208 ...512..."},
	} {
		if got := f.do("POST", "/subjects/"+c.subject+"/versions", c.body); !matches(got, c.want) {
			t.Errorf("got %.200s, want %s", got, c.want)
		}
	}
	if size := f.state.Size(); size != (store.Size{}) {
		t.Errorf("the registry has %+v", size)
	}
}

func TestAChainOfReferencesEndsAtTheLimit(t *testing.T) {
	f := newFixture(t)
	var references []api.Reference
	for depth := range 66 {
		name := fmt.Sprint("F", depth)
		s := api.Content{Text: `{"type":"fixed","size":1,"name":"` + name + `"}`, References: references}
		got := f.do("POST", "/subjects/"+name+"/versions", string(jsonOf(s)))
		if matches(got, "error 42201 ...64 deep") != (depth == 65) {
			t.Fatalf("depth %d: %s", depth, got)
		}
		references = []api.Reference{{Name: name, Subject: name, Version: 1}}
	}
}

func TestAFullRegistryServesAndCanBeEmptied(t *testing.T) {
	f := newFixture(t)
	f.env.MaxBytes = 1
	const body, full = `{"schema":"\"int\""}`, "error 42205 ...ottla.registry.max.bytes."
	for _, step := range [][4]string{
		{"POST", "/subjects/a/versions", body, `{...}`},
		{"POST", "/subjects/b/versions", body, full},
		{"PUT", "/config/b", `{"compatibility":"NONE"}`, full},
		{"PUT", "/mode/b", `{"mode":"READONLY"}`, full},
		{"POST", "/subjects/a/versions", body, `{...}`},
		{"DELETE", "/subjects/a", "", "[1]"},
		{"DELETE", "/subjects/a?permanent=true", "", "[1]"},
		{"POST", "/subjects/b/versions", body, `{...}`},
	} {
		if got := f.do(step[0], step[1], step[2]); !matches(got, step[3]) {
			t.Errorf("%v: %s", step, got)
		}
	}
}

func TestALongListMustBeAskedForInParts(t *testing.T) {
	f := newFixture(t)
	body := string(jsonOf(api.Content{Text: `{"type":"int","a":"` + strings.Repeat("a", 1_000_000) + `"}`}))
	for i := range 16 {
		f.do("POST", fmt.Sprintf("/subjects/%d/versions", i), body)
	}
	if got := f.do("GET", "/schemas", ""); !matches(got, "error 422 ...offset and limit.") {
		t.Errorf("the whole list: %.200s", got)
	}
	var part []api.Schema
	if err := json.Unmarshal([]byte(f.do("GET", "/schemas?offset=14", "")), &part); err != nil || len(part) != 2 {
		t.Errorf("the rest has %d schemas: %v", len(part), err)
	}
}

func TestTheDeadlineHoldsForCachedSchemas(t *testing.T) {
	f := newFixture(t)
	const body = `{"schema":"\"int\""}`
	f.do("POST", "/subjects/a/versions", body)
	call, err := NewCall(api.Request{Method: "POST", Target: "/subjects/b/versions", Body: []byte(body)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := call.Decide(ctx, f.env, f.state); api.CodeOf(err) != api.Overloaded {
		t.Errorf("got %v", err)
	}
}

func FuzzRequests(f *testing.F) {
	for _, r := range routes() {
		path := strings.NewReplacer("{subject}", "s", "{version}", "1", "{id}", "1").Replace(strings.Join(r.path, "/"))
		f.Add(r.method, "/"+path+"?deleted=true", `{"schema":"\"long\"","mode":"IMPORT","alias":"t","metadata":{}}`)
	}
	f.Fuzz(func(t *testing.T, method, target, body string) {
		registry := newFixture(t)
		registry.do("POST", "/subjects/s/versions", `{"schema":"\"int\""}`)
		got := registry.do(method, target, body)
		if got != "" && !strings.HasPrefix(got, "error 4") && !json.Valid([]byte(got)) {
			t.Errorf("the response is %s", got)
		}
		if got := registry.do("GET", "/schemas/ids/1/schema", ""); got != `"int"` {
			t.Errorf("the first schema has become %s", got)
		}
	})
}

func TestSubjectsThatFillTheRegistryLeaveSpaceForOthers(t *testing.T) {
	f := newFixture(t)
	f.env.MaxBytes = 100_000
	register := func(subject string) string {
		return f.do("POST", "/subjects/"+subject+"/versions", `{"schema":"\"int\""}`)
	}
	got := "{}"
	for i := 0; matches(got, "{...}"); i++ {
		got = register(fmt.Sprint("run-", i))
	}
	if other := register("orders"); !matches(got, "error 42205 ...are filling it...") || !matches(other, "{...}") {
		t.Errorf("the leaked subject gets %s, and another one %s", got, other)
	}
}

func TestASubjectThatLeaksVersionsLeavesSpaceForOthers(t *testing.T) {
	f := newFixture(t)
	f.env.MaxBytes = 100_000
	register := func(subject string, version int) string {
		return f.do("POST", "/subjects/"+subject+"/versions",
			fmt.Sprintf(`{"schema":"{\"type\":\"record\",\"name\":\"r\",\"doc\":\"%d\",\"fields\":[]}"}`, version))
	}
	register("billing-key", 0)
	got := register("billing-value", 0)
	for i := 0; matches(got, "{...}"); i++ {
		got = register("clicks-value", i)
	}
	other := register("billing-value", -1)
	if !matches(got, "error 42205 ...are filling it...") || !matches(other, "{...}") {
		t.Errorf("the leaking subject gets %s, and another one %s", got, other)
	}
}
