package finding

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"ottla/internal/base/remedy"
)

// NoNode is the node of a finding about the whole cluster.
const NoNode = -1

// Raised is a finding as one node raises it. It has all that its row says, so that a client of an earlier release
// can show a kind that it does not know. Its JSON form travels between releases.
type Raised struct {
	Kind     Kind     `json:"kind"`
	Severity Severity `json:"severity"`
	Passes   bool     `json:"passes,omitempty"`
	SetUp    bool     `json:"set_up,omitempty"`

	Node       int32    `json:"node"`
	Partitions []string `json:"partitions,omitempty"`
	Tables     []string `json:"tables,omitempty"`
	Name       string   `json:"name,omitempty"` // of the topic, queue or mirror that the advice is about
	// SecondsLeft estimates the time to recovery at the current rate; nil if there is no estimate.
	SecondsLeft *float64 `json:"seconds_left,omitempty"`

	// MaxWriteRate is the bytes a second to which the producer of topic Name should be limited, or 0.
	MaxWriteRate float64 `json:"max_write_rate,omitempty"`

	// The message is "Fact. Advice". If Shared is set, the findings of all nodes with the same Fact and Advice become
	// one: "partitions or tables on nodes: Fact: the first Detail. Advice".
	Fact   string `json:"fact"`
	Detail string `json:"detail,omitempty"`
	Advice string `json:"advice,omitempty"`
	Shared bool   `json:"shared,omitempty"`
	// Remedies are those in Advice, except the row's.
	Remedies []remedy.Remedy `json:"remedies,omitempty"`

	// Event identifies a past event, which an operator can dismiss. It is empty for a present state.
	Event string `json:"event,omitempty"`
}

// At raises a finding about a node, or NoNode. The fact is a whole sentence without its full stop.
func (k Kind) At(node int32, format string, args ...any) Raised {
	row := k.Row()
	return Raised{
		Kind: k, Severity: row.Severity, Passes: row.Passes, SetUp: row.SetUp,
		Node: node, Fact: fmt.Sprintf(format, args...), Advice: row.Advice,
	}
}

// SharedAt raises a finding that several nodes, partitions or tables may have for the same cause.
func (k Kind) SharedAt(node int32, fact, detail string) Raised {
	r := k.At(node, "%s", fact)
	r.Shared, r.Detail = true, detail
	return r
}

// On adds the partitions that the finding is about.
func (r Raised) On(partitions ...string) Raised {
	r.Partitions = partitions
	return r
}

// About sets the name that the advice quotes.
func (r Raised) About(name string) Raised {
	r.Name = name
	return r
}

// Advise replaces the kind's advice by one for this cause.
func (r Raised) Advise(format string, args ...any) Raised {
	advice := remedy.Sprintf(format, args...)
	r.Advice, r.Remedies = advice.Text, advice.Remedies
	return r
}

// MildIf lets the finding pass the health check, as during a grace period.
func (r Raised) MildIf(isMild bool) Raised {
	if isMild {
		r.Passes, r.Severity = true, cmp.Or(r.Kind.Row().Mild, Notice)
	}
	return r
}

// Past marks a past event. The values tell it from other events of its kind, so that a dismissal does not hide those.
func (r Raised) Past(values ...any) Raised {
	digest := sha256.Sum256(fmt.Appendln([]byte(r.Kind), values...))
	r.Event = hex.EncodeToString(digest[:6])
	return r
}

// Answer is a broker's response to the private request for its findings.
type Answer struct {
	Findings []Raised `json:"findings"`
	// ForAll says that Findings has those that one broker raises for the whole cluster, such as the mirrors'.
	ForAll bool `json:"for_all,omitempty"`
}
