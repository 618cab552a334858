package groupadmin

import (
	"ottla/internal/admin"
	"ottla/internal/base/remedy"
	"ottla/internal/health"
)

// heldFindings has one finding for each cause.
func (q *Queue) heldFindings() (findings []QueueFinding) {
	var held admin.Causes[string]
	for _, p := range q.Partitions {
		if cause := p.Status.HeldBy; cause != "" {
			held.Add(cause, p.name())
		}
	}
	for _, cause := range held.Order {
		fact, advice := health.ExplainHold(q.Name, cause, held.Affected[cause])
		findings = append(findings, QueueFinding{fact + ".", advice, []remedy.Remedy{remedy.ExplainQueue.On(q.Name)}})
	}
	return findings
}
