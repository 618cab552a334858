package sweep

// This file decides when the sweep goes on without the replicas of a broker that is down.

import (
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
)

// absenceGrace is how long the sweep waits for a replica that could lead only after an unclean election.
const absenceGrace = 30 * time.Minute

// absences says since when each broker has been down in every round.
type absences map[protocol.BrokerID]absence

type absence struct {
	since time.Time
	epoch protocol.BrokerEpoch // a broker that has run between two rounds has another one
}

// check returns whether the sweep does without a replica of p. For one that it must wait for because its broker is
// down, it returns an error.
//
// Every acknowledged record is tiered or on the replicas of the ISR and the ELR, and those are always asked.
func (a absences) check(img *image.Image, p partition, id protocol.BrokerID) (skip bool, err error) {
	var epoch protocol.BrokerEpoch
	if b := img.Broker(id); b != nil && !b.Fenced {
		delete(a, id)
		return false, nil
	} else if b != nil {
		epoch = b.Epoch
	}
	if was, known := a[id]; !known || was.epoch != epoch {
		a[id] = absence{time.Now(), epoch}
	}
	down := fmt.Sprintf("broker %d may need them: it is down", id)
	switch left := absenceGrace - time.Since(a[id].since); {
	case p.Leader == protocol.NoBroker:
		return false, fmt.Errorf("%s has no leader; bring it back as `ottla cluster health` says, or delete the "+
			"topic with --purge", p.name)
	case slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id):
		return false, fmt.Errorf("%s, and may lead %s while too few replicas are in sync; start it, or run "+
			"`ottla config set topic/%s min.insync.replicas=%d`", down, p.name, p.name.Topic, len(p.ISR))
	case left > 0:
		return false, fmt.Errorf("%s; unless it returns, the sweep goes on without it in about %d minutes",
			down, left/time.Minute+1)
	}
	return true, nil
}
