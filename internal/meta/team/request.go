package team

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// Tag is the tagged field of DescribeCluster that carries a Request and its Answer, as JSON.
const Tag = 10_110

// Request has at most one of its first three fields. Without any it lists the teams and groups that the caller may see.
type Request struct {
	Team   *TeamChange        `json:"team,omitempty"`
	Group  *GroupChange       `json:"group,omitempty"`
	Rights *protocol.Resource `json:"rights,omitempty"` // asks who may do what with it

	// TopicsOf names the team whose Status should have its topics.
	TopicsOf string `json:"topics_of,omitempty"`
}

// TeamChange creates, changes or deletes a team. It fails if the team is no longer as in From.
type TeamChange struct {
	From *Team `json:"from,omitempty"` // nil creates
	To   *Team `json:"to,omitempty"`   // nil deletes

	ValidateOnly bool `json:"validate_only,omitempty"`
}

// GroupChange changes the members of a group. A group without members does not exist.
type GroupChange struct {
	Name   string   `json:"name"`
	Add    []string `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

// Change describes the request for the audit log. It is empty if the request changes nothing.
func (r Request) Change() string {
	switch c := r.Team; {
	case r.Group != nil:
		return fmt.Sprintf("alter user group %s: add [%s], remove [%s]",
			r.Group.Name, strings.Join(r.Group.Add, " "), strings.Join(r.Group.Remove, " "))
	case c == nil || c.ValidateOnly:
		return ""
	case c.To != nil:
		to, _ := json.Marshal(c.To) // strings and numbers always encode
		return "set team " + string(to)
	case c.From != nil:
		return "delete team " + c.From.Name
	}
	return ""
}

// Answer answers a Request. That of a change is empty.
type Answer struct {
	Teams  []Status `json:"teams,omitempty"`
	Groups []Group  `json:"groups,omitempty"`
	Rights []Right  `json:"rights,omitempty"`
}

// Status is a team with what it uses.
type Status struct {
	Team
	Owned      bool  `json:"owned"` // by the caller
	TopicCount int   `json:"topic_count"`
	Partitions int   `json:"partitions"` // without the trash
	Bytes      int64 `json:"bytes"`      // with the trash

	// These are set only for Request.TopicsOf.
	RulesInForce []string   `json:"rules_in_force,omitempty"` // with the cluster's and the default ones
	Topics       []TopicUse `json:"topics,omitempty"`
}

// IsFull reports whether the team's topics refuse records.
func (t *Team) IsFull(bytes int64) bool { return t.MaxBytes > 0 && bytes >= t.MaxBytes }

// TopicUse is one topic of a team.
type TopicUse struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	LastUse
}

// LastUse is when clients last used a topic, in Unix milliseconds, up to an hour too early. 0 is never, since the topic
// has had a team.
type LastUse struct {
	WrittenMs int64 `json:"written_ms,omitempty"`
	ReadMs    int64 `json:"read_ms,omitempty"`
}

// Right is what one principal may do with a resource, from some host.
type Right struct {
	Principal  string   `json:"principal"`
	Operations []string `json:"operations"`
	Through    []string `json:"through"` // the ACLs, groups, teams and settings that allow them
}

// EnvelopePrincipal tells the envelope of a Decision from other envelopes.
const EnvelopePrincipal = "team"

// Decision is what a broker asks the controller for, after it has authorized it. One field is set.
type Decision struct {
	Team  *TeamChange  `json:"team,omitempty"`
	Group *GroupChange `json:"group,omitempty"`
	Usage *Usage       `json:"usage,omitempty"`
}

// Usage is what has changed on one broker.
type Usage struct {
	Broker protocol.BrokerID `json:"broker"`
	// Bytes has, by team, the size of each of the broker's replicas divided by its partition's number of replicas on
	// unfenced brokers. So the sum over those brokers is the size of one copy, whichever replicas lead.
	Bytes map[string]int64 `json:"bytes,omitempty"`
	// Fenced has the ids of the brokers that were fenced when Bytes was measured, with commas between them.
	Fenced string             `json:"fenced,omitempty"`
	Topics map[string]LastUse `json:"topics,omitempty"` // by name
}

// Envelope returns the request for the controller. A refusal is the error of Submit.
func (d Decision) Envelope() kmsg.Request {
	data, _ := json.Marshal(d) // strings and numbers always encode
	return &kmsg.EnvelopeRequest{RequestPrincipal: []byte(EnvelopePrincipal), RequestData: data}
}
