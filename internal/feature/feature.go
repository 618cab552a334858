// Package feature defines what a broker knows of a feature, such as mirrors or tiered storage, and what it offers one.
package feature

import (
	"context"
	"net/http"
	"strings"

	"ottla/controller/image"
	"ottla/group/runtime"
	"ottla/internal/httpserver"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// Feature has the calls that a broker makes, in the order of its life. Each may be nil. The broker goes through its
// features in the order in which it has opened them.
type Feature struct {
	// Follow gets each change of the metadata, after the replicas and the coordinators. It must not block.
	Follow func(*image.Image, *image.Delta)
	// Serve adds the feature's part of the Kafka API, before other nodes are admitted.
	Serve func(*handlers.Options)
	// Start follows the admission of clients.
	Start func(context.Context) error
	// Obstacle says why the started broker is not ready yet, or returns "". A probe has no login, so the text
	// must name no topic, file or address.
	Obstacle func() string
	// Findings raises what is wrong at present, whenever health or a scrape asks. It names only what the caller may
	// describe, and returns when ctx ends. A finding about the whole cluster that needs other brokers is raised only
	// if forAll is set, which it is on one broker.
	Findings func(ctx context.Context, forAll bool, mayDescribe DescribeCheck) []finding.Raised
	// Report adds state that tools wait for, or add up across brokers. It names only what the caller may describe.
	Report func(to *report.Node, img *image.Image, mayDescribe DescribeCheck)
	// Drain finishes the work in flight, while the broker still leads its partitions.
	Drain func(context.Context) error
	// Stop runs once, while the server drains or after a failed start.
	Stop func(context.Context) error
}

// Route is a feature's part of the HTTP address. The node asks for it before it opens the feature, so the handler
// answers that the node is starting until Feature.Start. Until then it must not read the Host, which the node is
// still filling in.
type Route struct {
	Serves  func(*http.Request) bool
	Handler http.HandlerFunc  // checks logins itself
	Policy  httpserver.Policy // decides under which host names the node gives it requests
}

// Under returns the Route.Serves for a path and all below it.
func Under(path string) func(*http.Request) bool {
	return func(r *http.Request) bool { return strings.HasPrefix(r.URL.Path+"/", path+"/") }
}

// ReportLoadFailures adds the shards that a coordinator cannot load.
func ReportLoadFailures(to *report.Node, failures []runtime.LoadFailure) {
	for _, f := range failures {
		failure := report.LoadFailure{Topic: f.Topic, Partition: f.Partition, Cause: f.Err.Error()}
		to.LoadFailures = append(to.LoadFailures, failure)
	}
}

// DescribeCheck reports whether the caller may describe a resource.
type DescribeCheck = func(protocol.Resource) bool
