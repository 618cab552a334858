package node

import (
	"strings"
	"testing"

	"ottla/internal/meta/finding"
)

func TestRefusalsAtAMemoryLimitAreANoticeUntilThereIsRoom(t *testing.T) {
	got := finding.List(fullCoordinators(2, []memoryLimit{
		{setting: "reached", usedBytes: 74, limitBytes: 100, refusals: 3},
		{setting: "raised", usedBytes: 74, limitBytes: 200, refusals: 3},
		{setting: "near", usedBytes: 74, limitBytes: 100},
	}), "")
	const want = "reached allows, and has refused 3 requests"
	if len(got) != 1 || !got[0].Notice || !strings.Contains(got[0].Message, want) {
		t.Errorf("%+v", got)
	}
}
