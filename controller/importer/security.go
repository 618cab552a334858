package importer

import (
	"context"
	"strings"

	"ottla/controller/kraft"
)

// checkSecurity warns if Kafka restricted access: ottla has no access control, so the data would be
// open to every client. It does not ask for --force, which would also waive the checks for lost records.
func (j *job) checkSecurity(context.Context) error {
	open := func(format string, args ...any) {
		j.report.Secured = true
		j.warn("access control: "+format, args...)
	}
	const everyone = "ottla lets every client read, write and delete every topic"
	if n := j.state.Skipped[kraft.ACLs]; n > 0 {
		open("the cluster has ACLs (%d); %s", n, everyone)
	}
	if strings.TrimSpace(j.Properties["authorizer.class.name"]) != "" {
		open("Kafka's configuration sets authorizer.class.name; %s", everyone)
	}
	for _, l := range j.state.Listeners[j.meta.NodeID] {
		if l.SecurityProtocol != "PLAINTEXT" {
			open("listener %s used %s; ottla neither authenticates clients nor encrypts", l.Name, l.SecurityProtocol)
		}
	}
	return nil
}
