package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// Coordinator joins a broker's group coordinator and its followers. It implements position.Mirrors by the metadata,
// so that a consumer does not slip through while a follower is starting or being replaced.
type Coordinator struct {
	Store position.Store
	Image func() *image.Image
	// CreateTopic creates __consumer_offsets.
	CreateTopic func(context.Context) error
	// AlterConfigs sets configs of a group, and removes those whose value is nil.
	AlterConfigs func(ctx context.Context, by protocol.Principal, group string, configs map[string]*string) error

	followers sync.Map                // *Follower by the mirror's id
	latest    atomic.Pointer[[]scope] // of all mirrors; not empty
}

// scopes returns the mirrors that select a group.
func (c *Coordinator) scopes(group string) []scope {
	img, latest := c.Image(), c.latest.Load()
	if len(img.Mirrors()) == 0 {
		if latest != nil {
			c.latest.Store(nil) // it keeps an image alive
		}
		return nil
	}
	if latest == nil || (*latest)[0].img != img {
		latest = new(scopesOf(img, *cmp.Or(latest, new([]scope))))
		c.latest.Store(latest)
	}
	return slices.DeleteFunc(slices.Clone(*latest), func(s scope) bool { return s.invalid || !s.selection.Group(group) })
}

// scopesOf compiles only the patterns of mirrors that have changed.
func scopesOf(img *image.Image, before []scope) (scopes []scope) {
	for _, m := range img.Mirrors() {
		if n := slices.IndexFunc(before, func(s scope) bool { return s.mirror == m }); n >= 0 {
			scopes = append(scopes, before[n].in(img))
			continue
		}
		selection, err := m.Settings.Selection()
		scopes = append(scopes, selector{m, selection, err != nil, time.Now()}.in(img))
	}
	return scopes
}

// Follows implements position.Mirrors.
func (c *Coordinator) Follows(group, topic string) bool {
	return slices.ContainsFunc(c.scopes(group), func(s scope) bool {
		return topic == "" || s.topic(topic) != nil || s.expects(topic)
	})
}

// Refresh implements position.Mirrors.
func (c *Coordinator) Refresh(r position.Request, done func(usable bool)) {
	c.refresh(c.scopes(r.Name), r, done)
}

// Claim does for a queue what its first member does: it copies the start offsets a last time, and closes it.
func (c *Coordinator) Claim(ctx context.Context, group string) error {
	id, refreshed := position.ID{Name: group, Share: true}, make(chan bool, 1)
	if g, err := c.Store.Group(ctx, id); err != nil || g.Closed {
		return err
	}
	c.Refresh(position.Request{ID: id, Asker: position.Consumer}, func(usable bool) { refreshed <- usable })
	select {
	case usable := <-refreshed:
		if !usable {
			return errors.New("its start offsets are not copied yet")
		}
		return c.Store.Claim(ctx, group)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// refresh asks one mirror after the other.
func (c *Coordinator) refresh(scopes []scope, r position.Request, done func(usable bool)) {
	if len(scopes) == 0 {
		done(true)
		return
	}
	next := func(usable bool) {
		if usable || r.Asker == position.Tool {
			c.refresh(scopes[1:], r, done)
		} else {
			done(false)
		}
	}
	s, part := scopes[0], r
	part.Partitions = slices.DeleteFunc(slices.Clone(r.Partitions), func(tp protocol.TopicPartition) bool {
		return !s.follows(tp) && !s.expects(tp.Topic)
	})
	switch f, running := c.followers.Load(s.mirror.ID); {
	case r.Partitions != nil && len(part.Partitions) == 0, s.isIdle():
		next(true)
	case running:
		f.(*Follower).refresh(part, next)
	default:
		next(time.Since(s.seen) >= groupGrace)
	}
}
