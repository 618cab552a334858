package retention

// This file finds all share groups of some topics. It has version 0 of peer.KeyShareGroups, in JSON.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
)

type request struct {
	Shards []int32  `json:"shards"` // partitions of __consumer_offsets
	Topics []string `json:"topics"`
}

type response struct {
	// Groups has the group ids by topic. They are bytes, because JSON would change an id that is not UTF-8.
	Groups map[string][][]byte `json:"groups"`
	Error  string              `json:"error,omitempty"` // of any shard
}

// GroupsOf returns the sorted share groups of each topic. It fails unless every coordinator answers.
func (t *Trimmer) GroupsOf(ctx context.Context, img *image.Image, topics []string) (map[string][]string, error) {
	shards, groups := map[protocol.BrokerID][]int32{}, map[string][]string{}
	if offsets := img.Topic(group.Topic); offsets != nil {
		for shard, p := range offsets.Partitions {
			shards[p.Leader] = append(shards[p.Leader], int32(shard))
		}
	}
	for broker := range shards {
		if err := t.addGroups(ctx, groups, broker, request{shards[broker], topics}); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

// GroupsIn is GroupsOf for one partition of group.Topic. It tries again until ctx ends.
func (t *Trimmer) GroupsIn(ctx context.Context, shard int32, topics []string) (map[string][]string, error) {
	const pause = 100 * time.Millisecond
	for groups := map[string][]string{}; ; {
		leader := protocol.NoBroker
		if offsets := t.o.Image().Topic(group.Topic); offsets != nil && int(shard) < len(offsets.Partitions) {
			leader = offsets.Partitions[shard].Leader
		}
		err := t.addGroups(ctx, groups, leader, request{[]int32{shard}, topics})
		if err == nil {
			return groups, nil
		}
		if !retry.Sleep(ctx, pause) {
			return nil, err
		}
	}
}

// addGroups adds the answer of one broker to groups. It adds nothing if it fails.
func (t *Trimmer) addGroups(ctx context.Context, groups map[string][]string, to protocol.BrokerID, req request) error {
	resp, err := t.ask(ctx, to, req)
	if err == nil && resp.Error != "" {
		err = errors.New(resp.Error)
	}
	if err != nil {
		return fmt.Errorf("list the share groups of broker %d: %w", to, err)
	}
	for topic, ids := range resp.Groups {
		for _, id := range ids {
			groups[topic] = append(groups[topic], string(id))
		}
		slices.Sort(groups[topic])
	}
	return nil
}

// addLostQueues adds the queues that have configs and state, but no group. Their next consumer creates it again.
func (t *Trimmer) addLostQueues(ctx context.Context, img *image.Image, groups map[string][]string) error {
	if err := t.listings.update(ctx, t.o, img); err != nil {
		return err
	}
	for key := range t.listings.keys {
		topic := img.TopicByID(key.TopicID)
		if topic == nil || len(groups[topic.Name]) == 0 { // nothing is deleted there
			continue
		}
		at, listed := slices.BinarySearch(groups[topic.Name], key.Group)
		if !listed && config.IsQueue(img.Config(config.Group, key.Group)) {
			groups[topic.Name] = slices.Insert(groups[topic.Name], at, key.Group)
		}
	}
	return nil
}

func (t *Trimmer) ask(ctx context.Context, broker protocol.BrokerID, req request) (resp response, err error) {
	switch broker {
	case protocol.NoBroker:
		return resp, fmt.Errorf("%s-%d has no leader", group.Topic, req.Shards[0])
	case t.o.Broker:
		return async.Await(ctx, func(done func(response)) { t.answer(req, done) })
	}
	body, err := t.o.Remote(ctx, broker, encode(req))
	if err == nil {
		err = json.Unmarshal(body, &resp)
	}
	return resp, err
}

// Serve answers the Trimmer of another broker. Unless body is malformed, it calls done once, from any
// goroutine and possibly before it returns.
func (t *Trimmer) Serve(body []byte, done func(response []byte)) error {
	var req request
	if err := json.Unmarshal(body, &req); err != nil {
		return fmt.Errorf("malformed request for share groups: %w", err)
	}
	if len(req.Shards) == 0 {
		return errors.New("malformed request for share groups: it names no partition")
	}
	t.answer(req, func(resp response) { done(encode(resp)) })
	return nil
}

func (t *Trimmer) answer(req request, done func(response)) {
	var mu sync.Mutex
	resp, left := response{Groups: map[string][][]byte{}}, len(req.Shards)
	topics := slices.Sorted(slices.Values(req.Topics))
	for _, shard := range req.Shards {
		t.o.Groups(shard, topics, func(groups map[string][]string, err error) {
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				resp.Error = fmt.Sprintf("%s-%d: %v", group.Topic, shard, err)
			}
			for topic, ids := range groups {
				for _, id := range ids {
					resp.Groups[topic] = append(resp.Groups[topic], []byte(id))
				}
			}
			if left--; left == 0 {
				done(resp)
			}
		})
	}
}

func encode[T request | response](message T) []byte {
	body, _ := json.Marshal(message) // cannot fail for these types
	return body
}
