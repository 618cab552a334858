package finding

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestEveryKindSaysWhatEndsIt(t *testing.T) {
	all := Rows()
	if len(all) != len(rows) {
		t.Errorf("%d rows have %d names", len(all), len(rows))
	}
	for _, r := range all {
		if r.Meaning == "" || r.Ends == "" || !slices.Contains([]Severity{Problem, Warning, Notice}, r.Severity) {
			t.Errorf("%s is incomplete: %+v", r.Kind, r)
		}
		if r.SetUp && !r.Passes {
			t.Errorf("%s would fail doctor, but not health", r.Kind)
		}
	}
}

func TestOneCauseOnSeveralNodesIsOneFinding(t *testing.T) {
	got := List([]Raised{
		TrashPurged.At(NoNode, "purged"), TrashPurged.At(NoNode, "purged"),
		Held.SharedAt(3, "held", "first").On("t-1"), Held.SharedAt(1, "held", "second").On("t-0", "t-1"),
		Drained.At(2, "drained"),
	}, "")
	var messages []string
	for _, f := range got {
		messages = append(messages, f.Message)
	}
	want := []string{
		"drained. Return it to service with `ottla cluster drain --end 2`",
		"t-0, t-1 on nodes 1 and 3: held: first. " + Held.Row().Advice,
		"purged. " + TrashPurged.Row().Advice,
	}
	if !slices.Equal(messages, want) || got[1].Node != NoNode || Problems(got) != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestADismissalHidesOnlyItsEvent(t *testing.T) {
	event := func(table string) Raised {
		r := TableSkipped.SharedAt(1, "skipped", "").Past(table)
		r.Tables = []string{table}
		return r
	}
	first := List([]Raised{event("a")}, "")[0]
	if !strings.HasSuffix(first.Message, "`ottla cluster dismiss table_skipped`") {
		t.Errorf("the message is %q", first.Message)
	}
	dismissed := Dismiss("", first.Events)
	if got := List([]Raised{event("a"), event("b")}, dismissed); len(got) != 1 || !strings.HasPrefix(got[0].Message, "table b on") {
		t.Errorf("got %+v", got)
	}
	if many := Dismiss(dismissed, slices.Repeat([]string{"0123456789ab"}, maxDismissed)); strings.Contains(many, dismissed) {
		t.Error("the oldest event has not made way")
	}
}

func TestAKindOfANewerBrokerKeepsItsSeverityAndAdvice(t *testing.T) {
	var r Raised
	const sent = `{"kind":"new","severity":"problem","node":4,"fact":"it fails","advice":"Restart node {node}"}`
	if err := json.Unmarshal([]byte(sent), &r); err != nil {
		t.Fatal(err)
	}
	got := List([]Raised{r}, "")
	if Problems(got) != 1 || got[0].Severity != Problem || got[0].Message != "it fails. Restart node 4" {
		t.Errorf("got %+v", got)
	}
}
