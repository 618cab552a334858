package docs

import (
	"slices"
	"testing"

	"ottla/group/share/deadletter"
	"ottla/protocol/config"
	"ottla/protocol/queueheader"
)

const workersPage = "docs/use/queues.md"

func TestQueuesFromTheShell(t *testing.T) {
	pages := gettingStarted + " " + workersPage
	runSections(t, newShell(t), pages, "Start a node", "A first queue", "Dead letters",
		"Filters", "When a queue does not move", "Running a command for each record", "Request and reply")
}

// isOwnName reports whether a dotted name that starts with "ottla." is a setting or a record header.
func isOwnName(name string) bool {
	headers := []string{queueheader.DeliverAt, queueheader.Delay, queueheader.TTL, queueheader.RedriveGroup,
		deadletter.OmittedHeader}
	return config.Lookup(config.Broker, name) != nil || config.Lookup(config.Group, name) != nil ||
		config.Lookup(config.Topic, name) != nil || slices.Contains(headers, name)
}
