package importer

import (
	"context"
	"strings"

	"ottla/controller/kraft"
)

// checkSecurity treats access control as something that can be lost: ottla has none, so the data of a
// cluster that restricted access would be open to every client.
func (j *job) checkSecurity(context.Context) error {
	open := func(format string, args ...any) {
		j.report.Secured = true
		j.lose("access control: "+format, args...)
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
