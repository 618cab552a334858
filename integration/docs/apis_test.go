package docs

import (
	"testing"

	"ottla/group"
	"ottla/protocol/handlers"
	"ottla/protocol/telemetry"
)

func TestGeneratedAPITable(t *testing.T) {
	broker := handlers.Options{
		Groups: &group.Coordinator{}, Transactions: struct{ handlers.Transactions }{}, Telemetry: &telemetry.Manager{},
		Shares: struct{ handlers.Shares }{},
	}
	Generated(t, "docs/reference/compatibility.md", "apis", handlers.SupportTable(broker))
}
