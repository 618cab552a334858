package console

import (
	"strings"
	"testing"

	"ottla/internal/base/remedy"
	"ottla/internal/meta/finding"
)

func markdown(parts []advicePart) (text string) {
	for _, part := range parts {
		switch {
		case part.URL != "":
			text += "[" + part.Text + "](" + part.URL + ")"
		case part.Code:
			text += "<" + part.Text + ">"
		default:
			text += part.Text
		}
	}
	return text
}

func TestAdvicePointsToPagesAndKeepsOtherCommands(t *testing.T) {
	say := remedy.Sprintf
	for want, m := range map[string]*remedy.Message{
		"no leader; [the health page](/console/health) shows why": say(`no leader; "ottla cluster health" shows why`),
		"press “Decommission” on [the page of node 3](/console/node?id=3), or <ottla storage check>": say(
			"%s, or `ottla storage check`", remedy.Decommission.On(3)),
		"[look up offset 7](/console/queue/explain?name=a%26b%27s+%5B%7B2%7D%5D&topic=t&partition=0&offset=7).": say(
			"%s.", remedy.ExplainRecord.On("a&b's [{2}]", "t", 0, 7)),
		"set share.auto.offset.reset to earliest under [Configs](/console/queue/configs?name=a+b)": say(
			"%s", remedy.SetGroupConfig.On("a b", "share.auto.offset.reset", "earliest")),
		"can [add an ACL](/console/acls/new?principal=ann) that allows ann read on topic/t": say(
			"can %s", remedy.Allow.On("ann", "read", "topic/t")),
		"until “Retry” or “Give up” retries or skips it": say(
			"until 'ottla queue unblock' retries or skips it"),
		"with [Delete records](/console/topic/trim?name=t&partitions=2)": say("with %s", remedy.Trim.On("t", 2)),
		"and see [the Clients page](/console/clients)":                   say("and see `ottla top`"),
		"See [the page of queue -j](/console/queue?name=-j)":             say("See %s", remedy.ExplainQueue.On("-j")),
		"[the Storage page](/console/storage) shows the lag":             say("`ottla storage status` shows the lag"),
		"delete a topic with <ottla topic delete --purge>": say(
			"delete a topic with `ottla topic delete --purge`"),
		"a lone ` stays":                                say("a lone ` stays"),
		`run "ottla group reset-offsets g"`:             say(`run "ottla group reset-offsets g"`),
		"the client run <ottla cluster decommission 3>": say("the client %s", "run `ottla cluster decommission 3`"),
	} {
		if got := markdown(actionLinks.advise(m.Text, m.Remedies)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestAReadOnlyConsoleLinksToPagesButNotToActions(t *testing.T) {
	m := remedy.Sprintf("see `ottla cluster health`, or %s", remedy.Decommission.On(3))
	got := markdown(links(nil).advise(m.Text, m.Remedies))
	if got != "see [the health page](/console/health), or run <ottla cluster decommission 3>" {
		t.Error(got)
	}
}

func TestTheRemedyOfEveryKindOfFindingIsALink(t *testing.T) {
	for _, row := range finding.Rows() {
		raised := row.Kind.At(2, "fact")
		if strings.Contains(row.Advice, "{name}") {
			raised = raised.About("-a b")
		}
		f := finding.List([]finding.Raised{raised}, "")[0]
		got := markdown(actionLinks.advise(f.Message, f.Remedies))
		if row.Remedy != "" && strings.Contains(row.Advice, "ottla ") &&
			(strings.Contains(got, "ottla ") || !strings.Contains(got, "](")) {
			t.Errorf("%s: %s", row.Kind, got)
		}
	}
}
