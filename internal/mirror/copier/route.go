package copier

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// patience is how long the source must repeat what a stale broker could also say. It exceeds the time in which
// Kafka fences such a broker, with ZooKeeper too.
const patience = 30 * time.Second

var (
	errMissing     = errors.New("the source does not have the partition")
	errOtherTopic  = errors.New("the source's topic has another id")
	errOlderLeader = errors.New("the source names an older leader epoch than before")
)

// stopError is the reason why a partition must not be copied any more, with the remedy.
type stopError string

func (e stopError) Error() string { return string(e) }

func stopf(format string, args ...any) error {
	return stopError(fmt.Sprintf(format, args...) + ". Nothing was deleted here. Promote this topic with --force to " +
		"keep only what was copied, which leaves behind every other record that the source has or gets. This may " +
		"be the only copy, so save its records before you have the topic copied anew.")
}

// suspicion is a sign that counts only once it has been seen repeatedly for some time.
type suspicion struct{ first, latest time.Time }

// heldFor notes the sign. A long silence starts it anew, because time without answers proves nothing.
func (s *suspicion) heldFor(d time.Duration, now time.Time) bool {
	if now.Sub(s.latest) > patience/2 {
		s.first = now
	}
	s.latest = now
	return now.Sub(s.first) >= d
}

// route is where the source serves a partition.
type route struct {
	address string
	topicID protocol.TopicID     // zero if the source has none
	epoch   protocol.LeaderEpoch // -1 if the source does not tell
}

// identifies reports whether ids can tell the copied topic from one that was created in its place.
func (r route) identifies(sourceID protocol.TopicID) bool {
	return sourceID != protocol.TopicID{} && r.topicID != protocol.TopicID{}
}

// listing is what the source's metadata says about a partition.
type listing struct {
	route
	err     error
	partial bool // the source may have restarted lately, and may not know all its topics yet
}

// locate takes the route from fresh metadata. sourceID is the id that the topic had when it was first copied.
func (c *cursor) locate(l listing, sourceID protocol.TopicID, now time.Time) error {
	identified := l.identifies(sourceID)
	switch {
	case errors.Is(l.err, kerr.UnknownTopicOrPartition):
		if !l.partial && c.gone.heldFor(patience, now) {
			return stopf("The topic was deleted at the source")
		}
		return errMissing
	case identified && l.topicID != sourceID:
		if c.gone.heldFor(patience, now) {
			return stopf("The topic was deleted and created again at the source")
		}
		return errOtherTopic
	case l.err == nil && l.epoch >= 0 && l.epoch < c.route.epoch:
		if !c.gone.heldFor(patience, now) {
			return errOlderLeader
		}
		if !identified {
			return stopf("The topic was deleted and created again at the source: its leader epoch fell from %d to %d",
				c.route.epoch, l.epoch)
		}
	}
	c.gone = suspicion{}
	if l.err != nil {
		return l.err
	}
	if l.route != c.route {
		c.route, c.stage, c.short, c.epochsUnknown = l.route, unrouted, suspicion{}, false
	}
	if c.stage == unrouted {
		c.stage, c.from, c.withheld, c.trace = comparing, c.end, suspicion{}, trace{}
		c.evidence, c.split = goneThere, false
		if c.end == 0 {
			c.stage = resuming
		}
	}
	return nil
}

// mayBeReplaced reports whether the source could have deleted the topic and created it again unobserved.
func (c *cursor) mayBeReplaced(sourceID protocol.TopicID, now time.Time) bool {
	return !c.route.identifies(sourceID) && now.Sub(c.inSight) >= patience
}

// checkOvertaken keeps the records from logStart on if the source's log start has passed them all unobserved.
// Without topic ids, a new topic of the same name looks just like that.
func (c *cursor) checkOvertaken(logStart protocol.Offset, sourceID protocol.TopicID, now time.Time) error {
	if c.from <= c.end || logStart >= c.end || !c.mayBeReplaced(sourceID, now) {
		return nil
	}
	return stopf("After an interruption the source's log starts at offset %d, beyond the copy's end at %d. Without "+
		"topic ids it is unknown whether the records expired, or the topic was deleted and created again", c.from, c.end)
}
