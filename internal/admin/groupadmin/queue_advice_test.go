package groupadmin

import (
	"strings"
	"testing"
)

// Any client that may join a share group chooses its name, and an operator pastes the advice.
func TestAdviceQuotesTheNameOfAQueue(t *testing.T) {
	q := &Queue{Name: "a;$(b)", effective: map[string]string{offsetResetConfig: "latest"}}
	for advice, want := range map[string]string{
		q.startConsumer("t"):                 "--group 'a;$(b)'",
		q.notStarted([]string{"t-0"}).Advice: "config set 'group/a;$(b)' ",
	} {
		if !strings.Contains(advice, want) {
			t.Errorf("%s lacks %s", advice, want)
		}
	}
}
