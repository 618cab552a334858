//go:build faults

package faults

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"slices"

	"ottla/integration/agreement"
	"ottla/internal/meta/finding"
)

// awaitFindingsEnd follows the end of all faults. Health and the metric must then agree, and have no finding about a
// node or a replica that is away.
func (c *cluster) awaitFindingsEnd() {
	c.Helper()
	binary, err := build("")
	c.must(err, "build")
	var latest error
	err = poll("the end of the findings", func() bool {
		latest = c.checkFindings(binary)
		return latest == nil
	})
	c.must(err, "%v", latest)
}

func (c *cluster) checkFindings(binary string) error {
	var scrapes []string
	for _, n := range c.nodes {
		_, scrape, err := n.ask(http.MethodGet, "/metrics", "")
		if err != nil {
			return err
		}
		scrapes = append(scrapes, scrape)
	}
	output, err := exec.Command(binary, "cluster", "health", "-o", "json", "-b", c.nodes[0].kafka).Output()
	if err != nil {
		return fmt.Errorf("ottla cluster health: %w", err)
	}
	var findings []finding.Finding
	if err := json.Unmarshal(output, &findings); err != nil {
		return err
	}
	ended := []finding.Kind{
		finding.NoQuorum, finding.Isolated, finding.Unreachable, finding.VoterDown,
		finding.CatchingUp, finding.Repairing, finding.CoordinatorFailed,
	}
	if !c.wiped || c.operators == nil { // the operators' topics have one replica, which a wiped disk takes along
		ended = append(ended, finding.Unavailable)
	}
	for _, f := range findings {
		if slices.Contains(ended, f.Kind) {
			return fmt.Errorf("health still says: %s", f.Message)
		}
	}
	return agreement.Check(findings, scrapes)
}
