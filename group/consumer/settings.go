package consumer

import (
	"slices"
	"strings"
	"time"

	"ottla/group/assign"
	"ottla/protocol/config"
)

const (
	// GroupType is the type's name in ListGroups.
	GroupType = "consumer"
	// Feature must be finalized at level 1 or higher before members can join.
	Feature = "group.version"
)

var assignors = map[string]assign.Assignor{"uniform": assign.Uniform, "range": assign.Range}

// Settings are the broker settings for consumer groups that need a restart to change.
type Settings struct {
	Offered            bool     // group.coordinator.rebalance.protocols lists consumer
	Assignors          []string // group.consumer.assignors; never empty, and the first is the default
	MaxSize            int      // group.consumer.max.size
	Upgrade, Downgrade bool     // group.consumer.migration.policy
}

// SettingsOf reads the broker's configuration. Custom assignors are Java classes, and are left out.
func SettingsOf(v config.Values) Settings {
	policy := strings.ToLower(v.String("group.consumer.migration.policy"))
	s := Settings{
		Offered: slices.ContainsFunc(v.List("group.coordinator.rebalance.protocols"),
			func(p string) bool { return strings.EqualFold(p, GroupType) }),
		MaxSize:   int(v.Int("group.consumer.max.size")),
		Upgrade:   policy == "bidirectional" || policy == "upgrade",
		Downgrade: policy == "bidirectional" || policy == "downgrade",
	}
	for _, name := range v.List("group.consumer.assignors") {
		if class, ok := strings.CutPrefix(name, "org.apache.kafka.coordinator.group.assignor."); ok {
			name = strings.ToLower(strings.TrimSuffix(class, "Assignor"))
		}
		if assignors[name] != nil && !slices.Contains(s.Assignors, name) {
			s.Assignors = append(s.Assignors, name)
		}
	}
	if len(s.Assignors) == 0 {
		s.Assignors = []string{"uniform", "range"}
	}
	return s
}

// preferredAssignor returns the assignor that most members name. The order of the setting breaks ties.
func (s Settings) preferredAssignor(votes map[string]int) string {
	best := s.Assignors[0]
	for _, name := range s.Assignors[1:] {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// timing is one group's dynamic configs.
type timing struct {
	session            time.Duration
	heartbeat          time.Duration
	rebalanceHeartbeat time.Duration // the interval while the group rebalances; at most heartbeat
	assignment         time.Duration // the least time between two target assignments
}

func timingOf(v config.Values) timing {
	t := timing{
		session:    v.Millis("consumer.session.timeout.ms"),
		heartbeat:  v.Millis("consumer.heartbeat.interval.ms"),
		assignment: v.Millis("consumer.assignment.interval.ms"),
	}
	t.rebalanceHeartbeat = min(t.heartbeat, v.Millis("ottla.consumer.rebalance.heartbeat.ms"))
	return t
}

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }
