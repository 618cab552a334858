package console

import "testing"

func TestAdvicePointsToPagesAndKeepsOtherCommands(t *testing.T) {
	for _, c := range [][2]string{
		{`no leader; "ottla cluster health" shows why`, "no leader; [the health page](/console/health) shows why"},
		{"run `ottla cluster decommission 3`, or `ottla storage check`",
			"press “Decommission” on [the page of node 3](/console/node?id=3), or <ottla storage check>"},
		{`run "ottla queue explain 'a&b'\''s [$2]' --topic t --partition 0 --offset 7".`,
			"[look up offset 7](/console/queue/explain?name=a%26b%27s+%5B%242%5D&topic=t&partition=0&offset=7)."},
		{`run "ottla config set 'group/a b' share.auto.offset.reset=earliest"`,
			"set share.auto.offset.reset to earliest under [Configs](/console/queue/configs?name=a+b)"},
		{`can allow it with "ottla acl allow ann read topic/t"`,
			"can [add an ACL](/console/acls/new?principal=ann) that allows ann read on topic/t"},
		{"until 'ottla queue unblock' retries or skips it", "until it is retried or given up"},
		{"with `ottla topic trim t --partition 2 --before-offset OFFSET`",
			"with [Delete records](/console/topic/trim?name=t&partitions=2)"},
		{`Run "ottla queue create" again to take the filter over.`,
			"Save a change to ottla.share.filter under Configs to take the filter over."},
		{"Lower retention, and see `ottla top`", "Lower retention, and see [the Clients page](/console/clients)"},
		{"See `ottla queue explain jobs`", "See [the page of queue jobs](/console/queue?name=jobs)"},
		{"`ottla storage status` shows the lag", "[the Storage page](/console/storage) shows the lag"},
		{"delete a topic with `ottla topic delete --purge`", "delete a topic with <ottla topic delete --purge>"},
		{"a lone ` stays", "a lone ` stays"},
	} {
		got := ""
		for _, part := range advice(c[0]) {
			switch {
			case part.URL != "":
				got += "[" + part.Text + "](" + part.URL + ")"
			case part.Code:
				got += "<" + part.Text + ">"
			default:
				got += part.Text
			}
		}
		if got != c[1] {
			t.Errorf("got  %s\nwant %s", got, c[1])
		}
	}
}

func TestAReadOnlyConsoleLinksToPagesButNotToActions(t *testing.T) {
	parts := readOnlyAdvice("see `ottla cluster health`, or run `ottla cluster decommission 3`")
	if parts[2].URL != healthPath || !parts[len(parts)-2].Code {
		t.Errorf("%+v", parts)
	}
}
