package validation

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// A batch's unknown ids are looked up idsPerRound at a time, and only until one is refused.
	idsPerRound   = 16
	idsPerRequest = 256
	// maxDecoding bounds the time for the records of one request. The formats bound only that for one record.
	maxDecoding = 10 * time.Second
)

// Check checks the records of one Produce request. It is not safe for concurrent use.
type Check struct {
	v           *Validator
	topic       string
	key, value  side
	decodeUntil int64     // by clock
	askUntil    time.Time // zero before the first lookup
	asked       int
	overdue     bool // decodeUntil has passed

	// Of the batch:
	questions []question
	refused   bool // a record was refused in this attempt
	repeated  bool // this attempt follows a round of lookups
}

// question is an id that has to be looked up.
type question struct {
	side *side
	id   schema.ID
}

// NewCheck returns the Check for a request that has arrived.
func (v *Validator) NewCheck() *Check {
	return &Check{v: v, decodeUntil: v.clock() + int64(maxDecoding)}
}

// Append implements handlers.RecordCheck. A batch that cannot be checked now gets NOT_ENOUGH_REPLICAS, which
// all clients retry, and by which they know that nothing was stored.
func (c *Check) Append(topic string, overrides map[string]string, try func(batch.Checker) error,
	await func(done <-chan struct{}) error,
) error {
	c.turnTo(topic, config.Values{Override: overrides})
	for c.repeated = false; ; c.repeated = true {
		c.questions, c.refused = nil, false
		err := try(c)
		if !errors.Is(err, batch.ErrUndecided) {
			if c.refused && errors.Is(err, kerr.InvalidRecord) {
				c.v.metrics.invalid.Inc()
			}
			return err
		}
		if err := c.resolve(await); err != nil {
			c.v.metrics.unchecked.Inc()
			return protocol.Errorf(kerr.NotEnoughReplicas, "cannot check the records against their schemas: %v", err)
		}
	}
}

func (c *Check) turnTo(topic string, v config.Values) {
	if c.topic != topic {
		c.topic = topic
		c.key = newSide("key", schema.KeyHeader, v.String(config.KeyValidation), v.Bool(config.ConfluentKeyValidation))
		c.value = newSide("value", schema.ValueHeader,
			v.String(config.ValueValidation), v.Bool(config.ConfluentValueValidation))
	}
}

// resolve looks up the questions, and keeps the answers for the rest of the request.
func (c *Check) resolve(await func(done <-chan struct{}) error) error {
	if c.overdue {
		return fmt.Errorf("the request's records take more than %s to decode; send fewer at a time", maxDecoding)
	}
	if c.asked += len(c.questions); c.asked > idsPerRequest {
		return fmt.Errorf("one request may bring %d new schema ids; send the rest again", idsPerRequest)
	}
	if c.askUntil.IsZero() {
		c.askUntil = time.Now().Add(lookupTimeout)
	}
	ctx, cancel := context.WithDeadline(c.v.ctx, c.askUntil)
	defer cancel()
	answers, done := c.askAll(ctx)
	if err := await(done); err != nil {
		return err
	}
	for i, q := range c.questions {
		if answers[i].err != nil {
			return fmt.Errorf("the schema registry has not answered for id %s: %w", q.id, answers[i].err)
		}
		q.side.keep(q.id, answers[i].verdict)
	}
	return nil
}

type answer struct {
	verdict
	err error
}

// askAll starts a lookup for each question. The answers may be read once the channel is closed.
func (c *Check) askAll(ctx context.Context) ([]answer, <-chan struct{}) {
	answers, done := make([]answer, len(c.questions)), make(chan struct{})
	var answered atomic.Int32
	for i, q := range c.questions {
		claimed, decode := claim{c.topic, q.side.name, q.id}, q.side.decodes
		c.v.running.Go(func() {
			answers[i].verdict, answers[i].err = c.v.lookUp(ctx, claimed, decode)
			if int(answered.Add(1)) == len(answers) {
				close(done)
			}
		})
	}
	return answers, done
}
