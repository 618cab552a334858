// Package fault makes the nodes of a throw-away cluster fail on demand.
//
// The parent process writes the rules into the cluster's directory, and each node reads them for every request. A
// node that is killed, paused or cut off thus needs no message, and all nodes share one count of strikes.
package fault

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The values of Rule.Do.
const (
	Fail         = "fail"
	Delay        = "delay"
	LoseResponse = "lose_response"
	Disconnect   = "disconnect"
	Cut          = "cut"
	Pause        = "pause" // the parent does this itself
)

// Rule is one fault. A part of its scope that is not set matches everything.
type Rule struct {
	Do string `json:"do"`
	ID int    `json:"id,omitempty"` // set by Table.Add

	Request   string `json:"request,omitempty"`
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Node      int    `json:"node,omitempty"`
	Times     *int   `json:"times,omitempty"`

	Error string `json:"error,omitempty"` // Fail
	Ms    int    `json:"ms,omitempty"`    // Delay
	Other int    `json:"other,omitempty"` // Cut: the node on the other side; 0 is all others
}

// check refuses a rule that could never strike, or that Kafka could not follow.
func (r Rule) check() error {
	if r.Do == Cut || r.Do == Pause {
		return r.checkOfNodes()
	}
	key, isKnown := keyOf(r.Request)
	switch {
	case !slices.Contains([]string{Fail, Delay, LoseResponse, Disconnect}, r.Do):
		return fmt.Errorf("there is no fault %.40q", r.Do)
	case r.Request == "" && (r.Do == Fail || r.Do == LoseResponse):
		return fmt.Errorf(`%s needs a request, such as "Produce"`, r.Do)
	case r.Request != "" && !isKnown:
		return fmt.Errorf(`there is no request %.40q; use Kafka's name, such as "Produce" or "OffsetCommit"`, r.Request)
	case r.Other != 0 || (r.Error != "" && r.Do != Fail) || (r.Ms != 0 && r.Do != Delay):
		return fmt.Errorf("%s has a field of another fault", r.Do)
	case r.Do == Delay && r.Ms <= 0:
		return errors.New("a delay needs a positive time")
	case r.Times != nil && *r.Times < 1:
		return errors.New("times must be at least 1")
	case r.Partition != nil && (r.Topic == "" || *r.Partition < 0):
		return errors.New("a partition needs a topic, and is at least 0")
	case r.Request != "" && r.Topic != "" && apis[key].scope < byTopic:
		return fmt.Errorf("a fault of %s cannot be limited to a topic", r.Request)
	case r.Request != "" && r.Partition != nil && apis[key].scope < byPartition:
		return fmt.Errorf("a fault of %s cannot be limited to a partition", r.Request)
	case r.Do == Fail:
		return checkError(key, r.Error)
	}
	return nil
}

func (r Rule) checkOfNodes() error {
	allowed := Rule{Do: r.Do, Node: r.Node}
	if r.Do == Cut {
		allowed.Other = r.Other
	}
	switch {
	case r != allowed:
		return fmt.Errorf("%s takes only nodes", r.Do)
	case r.Node == 0:
		return fmt.Errorf("%s needs a node", r.Do)
	case r.Node == r.Other:
		return errors.New("a node cannot be cut off from itself")
	}
	return nil
}

func checkError(key kmsg.Key, name string) error {
	var names []string
	for _, possible := range apis[key].errors {
		names = append(names, nameOf(possible))
	}
	if len(names) == 0 {
		for _, failing := range slices.Sorted(maps.Keys(apis)) {
			names = append(names, failing.Name())
		}
		return fmt.Errorf("%s cannot be made to fail; these can: %s", key.Name(), strings.Join(names, ", "))
	}
	if (Rule{Error: name}).refusal(key) == nil {
		return fmt.Errorf("a broker does not answer %s with %.60q; use one of %s",
			key.Name(), name, strings.Join(names, ", "))
	}
	return nil
}

// nameOf returns Kafka's name of an error. kerr still has one that Kafka replaced in 2.6.
func nameOf(e *kerr.Error) string {
	if e == kerr.NotLeaderForPartition {
		return "NOT_LEADER_OR_FOLLOWER"
	}
	return e.Message
}

func keyOf(request string) (kmsg.Key, bool) {
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		if key.Request() != nil && strings.EqualFold(key.Name(), request) { // kmsg writes Id as ID
			return key, true
		}
	}
	return 0, false
}

// refusal returns the rule's error, or nil if a request with the key cannot have that.
func (r Rule) refusal(key kmsg.Key) *kerr.Error {
	for _, e := range apis[key].errors {
		if r.Error == nameOf(e) || r.Error == e.Message {
			return e
		}
	}
	return nil
}

// covers reports whether a partition is in the scope. That of a whole topic is -1.
func (r Rule) covers(topic string, partition int32) bool {
	return r.Topic == "" || (r.Topic == topic && (r.Partition == nil || *r.Partition == partition))
}

// Separates reports whether the rule cuts two nodes off from each other.
func (r Rule) Separates(a, b int) bool {
	from := func(one, other int) bool { return r.Node == one && (r.Other == 0 || r.Other == other) }
	return r.Do == Cut && a != b && (from(a, b) || from(b, a))
}
