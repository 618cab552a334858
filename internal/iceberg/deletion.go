package iceberg

// This file brings a table up to date before records of its topic are deleted.

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/iceberg/export"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

// closingGrace lets a deletion give up before its Closing ends, so that it does not begin another.
const closingGrace = 2 * time.Second

// Save has a table's committer, on any broker, commit the records that were committed before the call. held says
// that an open transaction has kept some from the table. Without a table mode it does nothing.
func (s *Service) Save(ctx context.Context, id protocol.TopicID) (held bool, err error) {
	for {
		img := s.image.Load()
		if modeOf(img, id) == config.TableDisabled {
			return false, nil
		}
		to := committerOf(img, id)
		resp, err := s.call(ctx, to, export.Request{TopicID: id, Save: true})
		if err == nil {
			return resp.Held, nil
		}
		if !retry.Sleep(ctx, shortestBackoff) {
			return false, err
		}
	}
}

func (s *Service) saveHere(ctx context.Context, id protocol.TopicID) (export.Response, error) {
	s.mu.Lock()
	c := s.committers[id]
	s.mu.Unlock()
	if c == nil {
		return export.Response{}, errors.New("the table's committer is changing")
	}
	held, err := c.catchUp(ctx)
	return export.Response{Saved: err == nil, Held: held}, err
}

// followClosing takes on a new Closing. That runs beside the rounds, so that a stuck one does not prolong it.
func (c *committer) followClosing(img *image.Image) {
	closing := img.TableClosing(c.id)
	if closing == nil || closing.Since == c.closingSince {
		return
	}
	c.closingSince = closing.Since
	c.s.running.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, image.TableClosingTime+closingGrace)
		defer cancel()
		if c.drain(ctx) {
			c.reportClosing(ctx, state.Closing{Since: closing.Since, Drained: true})
		}
		<-ctx.Done()
		c.reportClosing(c.ctx, state.Closing{Since: closing.Since})
	})
}

// drain runs rounds until the table has every log to its end. The leaders know of the Closing before they answer,
// so they acknowledge nothing beyond that end.
func (c *committer) drain(ctx context.Context) (drained bool) {
	defer c.wake() // it may have to retry
	open := func(p export.Progress) bool { return !p.Final || p.Unfinished() }
	for {
		result := c.attempt(ctx)
		if result.err == nil && len(result.partitions) > 0 && !slices.ContainsFunc(result.partitions, open) &&
			c.probe(ctx, c.loaded.Load()) == nil {
			return true
		}
		if !result.again && !retry.Sleep(ctx, shortestBackoff) {
			return false
		}
	}
}

// reportClosing tries until the controller has the outcome, the Closing is over, or ctx ends.
func (c *committer) reportClosing(ctx context.Context, outcome state.Closing) {
	for ctx.Err() == nil {
		if current := c.s.image.Load().TableClosing(c.id); current == nil || current.Since != outcome.Since {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, controllerTimeout)
		err := c.s.o.Submit(attempt, state.Change{ID: c.id, Closing: &outcome})
		cancel()
		if err == nil || !retry.Sleep(ctx, shortestBackoff) {
			return
		}
	}
}
