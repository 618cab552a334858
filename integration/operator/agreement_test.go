package operator

import (
	"slices"
	"time"

	"ottla/integration/agreement"
	"ottla/internal/meta/finding"
)

// checkAgreement requires the metric to report what health does. The two are read at different moments, so they may
// differ while the cluster changes.
func (h *history) checkAgreement() {
	for deadline := time.Now().Add(noticeWithin); ; time.Sleep(3 * time.Second) {
		h.health()
		if slices.ContainsFunc(h.findings, func(f finding.Finding) bool {
			return f.Kind == finding.NoQuorum || f.Kind == finding.Isolated || f.Kind == finding.Unreachable
		}) {
			return
		}
		var scrapes []string
		for _, m := range h.machines {
			if m.node != nil {
				scrapes = append(scrapes, agreement.Scrape(m.node))
			}
		}
		err := agreement.Check(h.findings, scrapes)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			h.fail(reportsAreTrue, "%v", err)
		}
	}
}
