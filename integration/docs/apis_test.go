package docs

import (
	"fmt"
	"strings"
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
	var items strings.Builder
	rows := strings.Split(strings.TrimSpace(handlers.SupportTable(broker)), "\n")
	for _, row := range rows[2:] { // below the header
		cells := strings.Split(strings.Trim(row, "| "), " | ")
		key, api, versions, access, answered := cells[0], cells[1], cells[2], cells[3], cells[4]
		if answered == "at once" {
			api += "†"
		}
		fmt.Fprintf(&items, "- %s (%s) v%s: %s\n", api, key, versions, access)
	}
	Generated(t, "docs/reference/compatibility.md", "apis", items.String())
}
