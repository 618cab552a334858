package main

import (
	"strings"
	"testing"
)

func TestOperatorsSeeDisklessTopicsAndTheCostsOfThoseTheyMayDescribe(t *testing.T) {
	t.Parallel()
	b, n := startSecuredNode(t, nil, "127.0.0.1:0")
	b.admin("topic create clicks --diskless")
	b.admin("topic create payroll")
	writer := newQueueUser(b, "writer", "write topic/clicks", "write topic/payroll")
	for _, topic := range []string{"clicks", "payroll"} {
		args := b.as(writer.name, writer.password, "produce "+topic)
		if _, err := run(t.Context(), strings.NewReader("a\n"), args...); err != nil {
			t.Fatal(err)
		}
	}
	b.admin("storage flush")
	writer.sees(n, "storage", "", 403, "")

	u := newQueueUser(b, "operator", "describe cluster", "describe,describe-configs topic/clicks")
	u.says("topic describe clicks -o json", `"diskless": true`)
	u.says("storage status", "LAG includes diskless records")
	for _, page := range []string{"topics", "topic?name=clicks", "storage"} {
		u.sees(n, page, "", 200, ">Diskless</span>")
	}
	if strings.Contains(u.sees(n, "storage", "", 200, "With diskless"), "payroll") {
		t.Error("the costs name a topic that the user may not describe")
	}
	u.allow("describe,describe-configs topic/payroll")
	u.sees(n, "storage", "", 200, "payroll")
	u.says("storage status", "payroll")
}
