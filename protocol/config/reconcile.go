package config

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"time"
)

// Reconcile checks a node's static configs against each other. It returns a copy that holds the
// derived and corrected values, and a sentence for the log about each. It fails only if the node
// could not work with the configs and there is no telling which of them the operator meant. The
// values must have passed Validate.
func Reconcile(static map[string]string) (reconciled map[string]string, notes []string, err error) {
	r := &reconciler{Values: Values{Static: map[string]string{}}}
	maps.Copy(r.Static, static)
	r.brokerSession()
	r.requestMemory()
	if err := r.groupSessions(); err != nil {
		return nil, nil, err
	}
	return r.Static, r.notes, nil
}

type reconciler struct {
	Values
	notes []string
}

// derive sets a config, and notes why.
func (r *reconciler) derive(name string, value int64, why string, args ...any) {
	r.Static[name] = strconv.FormatInt(value, 10)
	r.notes = append(r.notes, fmt.Sprintf("using %s=%d: ", name, value)+fmt.Sprintf(why, args...))
}

// LongestHeartbeat is the longest heartbeat interval that suits a broker session. A broker trusts
// its leaderships for half a session after a heartbeat, so the next one has to be answered by then.
func LongestHeartbeat(session time.Duration) time.Duration { return max(session/3, time.Millisecond) }

// brokerSession keeps the heartbeat interval well below the session timeout.
func (r *reconciler) brokerSession() {
	const heartbeatName, sessionName = "broker.heartbeat.interval.ms", "broker.session.timeout.ms"
	for _, name := range []string{heartbeatName, sessionName} {
		if value, set := r.Static[name]; set && r.Int(name) <= 0 {
			delete(r.Static, name)
			r.notes = append(r.notes, fmt.Sprintf("%s=%s has no effect: it must be positive", name, value))
		}
	}
	heartbeat := r.Int(heartbeatName)
	// 4.5 is the ratio of Apache Kafka's defaults, 9000 and 2000.
	if wanted := min(heartbeat*9/2, math.MaxInt32); !r.IsSet(sessionName) && wanted > r.Int(sessionName) {
		r.derive(sessionName, wanted, "it is not set, and follows from %s=%d", heartbeatName, heartbeat)
	}
	if longest := LongestHeartbeat(r.Millis(sessionName)).Milliseconds(); heartbeat > longest {
		r.derive(heartbeatName, longest, "%d is more than a third of %s=%d, and healthy brokers would be fenced",
			heartbeat, sessionName, r.Int(sessionName))
	}
}

// requestMemory makes queued.max.request.bytes the budget for requests, unless that is set lower.
func (r *reconciler) requestMemory() {
	const queuedName, budgetName = "queued.max.request.bytes", "ottla.memory.budget.bytes"
	switch queued := r.Int(queuedName); {
	case queued <= 0:
	case r.IsSet(budgetName) && r.Int(budgetName) < queued:
		r.notes = append(r.notes, fmt.Sprintf("%s=%d has no effect: %s is lower", queuedName, queued, budgetName))
	default:
		r.derive(budgetName, max(queued, mebi), "it follows from %s=%d, and is at least 1 MiB", queuedName, queued)
	}
}

// groupSessions leaves consumers at least one session timeout that they may ask for.
func (r *reconciler) groupSessions() error {
	const lowName, highName = "group.min.session.timeout.ms", "group.max.session.timeout.ms"
	switch low, high := r.Int(lowName), r.Int(highName); {
	case low <= high:
	case !r.IsSet(lowName):
		r.derive(lowName, high, "its default is above %s=%d", highName, high)
	case !r.IsSet(highName):
		r.derive(highName, low, "its default is below %s=%d", lowName, low)
	default:
		return fmt.Errorf("%s=%d is above %s=%d, so no consumer could join a group: change one of them",
			lowName, low, highName, high)
	}
	return nil
}
