package docs

import (
	"testing"

	"ottla/group"
	"ottla/protocol/handlers"
)

func TestGeneratedAPITable(t *testing.T) {
	broker := handlers.Options{Groups: &group.Coordinator{}, Transactions: struct{ handlers.Transactions }{}}
	Generated(t, "docs/compatibility.md", "apis", handlers.SupportTable(broker))
}
