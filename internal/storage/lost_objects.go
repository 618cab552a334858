package storage

// This file has both ends of version 0 of peer.KeyRepair. Requests and responses are JSON.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/storage/object"
	"ottla/internal/storage/tier"
	"ottla/log"
	"ottla/protocol"
)

// Repairs connects the broker that finds a missing or corrupt object, the partition's leader, and the broker that has
// the records. All fields must be set before the first call.
type Repairs struct {
	Broker protocol.BrokerID
	Image  func() *image.Image
	Tier   *tier.Manager
	// Log returns this broker's log of a partition, even if it is no longer a replica, or nil.
	Log func(protocol.TopicIDPartition) *log.Log
	// Call runs Serve on another broker.
	Call func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)
}

// repairRequest has one request set. The response to Rebuild is a tier.Rebuilt, and the others are empty.
type repairRequest struct {
	Rebuild        *tier.Rebuild `json:",omitempty"`
	Suspect        *suspect      `json:",omitempty"`
	CheckRewritten bool          `json:",omitempty"`
}

type suspect struct {
	Partition protocol.TopicIDPartition
	Range     object.Range
}

// Serve answers another broker.
func (r *Repairs) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var request repairRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("decode a repair request: %w", err)
	}
	if s := request.Suspect; s != nil {
		return nil, r.Tier.Suspect(ctx, s.Partition, s.Range)
	}
	if request.CheckRewritten {
		return nil, r.checkOwnRewritten(ctx)
	}
	if request.Rebuild == nil {
		return nil, errors.New("this version does not know the repair request")
	}
	l := r.Log(request.Rebuild.Partition)
	if l == nil {
		return json.Marshal(tier.Rebuilt{LocalStart: tier.NoRecords})
	}
	rebuilt, err := r.Tier.Rebuild(ctx, l, *request.Rebuild)
	if err != nil {
		return nil, err
	}
	return json.Marshal(rebuilt)
}

func (r *Repairs) call(ctx context.Context, to protocol.BrokerID, request repairRequest) ([]byte, error) {
	body, err := json.Marshal(request)
	if err == nil {
		body, err = r.Call(ctx, to, body)
	}
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", to, err)
	}
	return body, nil
}

// suspect implements custody.Options.Suspect.
func (r *Repairs) suspect(ctx context.Context, p protocol.TopicIDPartition, lost object.Range) (err error) {
	switch state := r.Image().Partition(p.ID, p.Partition); {
	case state == nil || state.Leader == protocol.NoBroker:
		err = errors.New("the partition has no leader")
	case state.Leader == r.Broker:
		err = r.Tier.Suspect(ctx, p, lost)
	default:
		_, err = r.call(ctx, state.Leader, repairRequest{Suspect: &suspect{p, lost}})
	}
	return err
}

// checkRewritten implements custody.Options.CheckRewritten.
func (r *Repairs) checkRewritten(ctx context.Context) error {
	img := r.Image()
	for t := range img.Topics() {
		offline := slices.IndexFunc(t.Partitions, func(p image.Partition) bool { return p.Leader == protocol.NoBroker })
		if offline >= 0 && img.HasPointers(t.Name) {
			return fmt.Errorf("%s-%d has no leader that could check its objects", t.Name, offline)
		}
	}
	for _, b := range img.Brokers() {
		if b.ID == r.Broker || b.Fenced {
			continue
		}
		if _, err := r.call(ctx, b.ID, repairRequest{CheckRewritten: true}); err != nil {
			return err
		}
	}
	if err := r.checkOwnRewritten(ctx); err != nil {
		return err
	}
	return sameLeaders(img, r.Image())
}

// sameLeaders fails if a partition with pointers has changed its leader, since no broker may have checked it then.
func sameLeaders(before, after *image.Image) error {
	for t := range before.Topics() {
		if !before.HasPointers(t.Name) {
			continue
		}
		for n, was := range t.Partitions {
			if is := after.Partition(t.ID, int32(n)); is != nil && is.LeaderEpoch != was.LeaderEpoch {
				return fmt.Errorf("%s-%d has changed its leader during the check of its objects", t.Name, n)
			}
		}
	}
	return nil
}

func (r *Repairs) checkOwnRewritten(ctx context.Context) error {
	if err := r.Tier.CheckRewritten(ctx); err != nil {
		return protocol.Errorf(kerr.KafkaStorageError, "%v", err)
	}
	return nil
}

// otherBrokers implements tier.Options.OtherBrokers.
func (r *Repairs) otherBrokers() (all []tier.Rebuilder) {
	for _, b := range r.Image().Brokers() {
		if b.ID == r.Broker || b.Fenced {
			continue
		}
		all = append(all, func(ctx context.Context, rebuild tier.Rebuild) (rebuilt tier.Rebuilt, _ error) {
			body, err := r.call(ctx, b.ID, repairRequest{Rebuild: &rebuild})
			if err == nil {
				err = json.Unmarshal(body, &rebuilt)
			}
			return rebuilt, err
		})
	}
	return all
}
