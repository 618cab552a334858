// Package restorer brings one topic from a moment of the backup into the running cluster. See DESIGN.md.
package restorer

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/bucket"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
)

const (
	maxRequests    = 64 // that a broker works on or keeps waiting
	requestTimeout = 5 * time.Minute
	// quorumTimeout bounds each wait for the controller.
	quorumTimeout = 15 * time.Second
)

// Upload puts the batches of a diskless topic into shared objects, and returns their pointers.
type Upload func(ctx context.Context, to protocol.TopicIDPartition, batches []byte) ([]byte, error)

// service has no goroutine while no topic is being restored.
type service struct {
	*feature.Host
	store        bucket.Bucket
	upload       Upload
	peers        Peers
	coordinators *relay.Relay

	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	planning chan struct{} // held by the one request that has the backup open
	listing  chan struct{} // the same for listings, which must not delay a restore

	mu       sync.Mutex // guards the rest, and orders additions to running before cancel
	jobs     map[protocol.TopicID]*job
	requests int
}

// Open returns a broker's part in the restores of topics.
func Open(h *feature.Host, store bucket.Bucket, upload Upload, peers Peers) feature.Feature {
	s := &service{
		Host: h, store: store, upload: upload, planning: make(chan struct{}, 1), jobs: map[protocol.TopicID]*job{},
		listing: make(chan struct{}, 1), peers: peers,
	}
	s.coordinators = h.OpenRelay("positions", relay.Options{Key: peer.KeyPositions, Handle: s.servePositions})
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return feature.Feature{
		Follow: s.follow, Report: s.report, Stop: feature.Closing(s.stop),
		Serve: func(o *handlers.Options) {
			o.RestoreTopic, o.ListBackup, o.RestoreSchemas = s.ask, s.askList, s.askSchemas
		},
	}
}

func (s *service) stop() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// follow keeps a job for each topic that is being restored.
func (s *service) follow(img *image.Image, _ *image.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	for id, j := range s.jobs {
		if img.Restoring(id) && img.TopicByID(id) != nil {
			j.image.Store(img)
			async.Signal(j.changed)
		} else {
			j.cancel()
			delete(s.jobs, id)
		}
	}
	for _, t := range img.RestoringTopics() {
		if s.jobs[t.ID] == nil {
			ctx, cancel := context.WithCancel(s.ctx)
			j := &job{s: s, id: t.ID, cancel: cancel, changed: make(chan struct{}, 1)}
			j.image.Store(img)
			s.jobs[t.ID] = j
			s.running.Go(func() { j.run(ctx) })
		}
	}
}

// ask implements handlers.Options.RestoreTopic.
func (s *service) ask(by topicrestore.Caller, req topicrestore.Request, done func(topicrestore.Response, error)) {
	err := s.start(func(ctx context.Context) {
		if req.ID.IsZero() {
			done(s.begin(ctx, by, req))
		} else {
			done(s.describe(ctx, by, req))
		}
	})
	if err != nil {
		done(topicrestore.Response{}, err)
	}
}

// start answers a request in a goroutine.
func (s *service) start(answer func(context.Context)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil || s.requests == maxRequests {
		return protocol.Errorf(kerr.BrokerNotAvailable,
			"The broker is stopping, or has too many requests about restores. Try again.")
	}
	s.requests++
	s.running.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
		defer cancel()
		answer(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests--
	})
	return nil
}

func (s *service) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if err := s.CatchUp(ctx); err != nil {
		return protocol.Errorf(kerr.RequestTimedOut, "The active controller does not answer: %v.", err)
	}
	return nil
}

// describe returns the state of the restore that has created the topic req.ID.
func (s *service) describe(
	ctx context.Context, by topicrestore.Caller, req topicrestore.Request,
) (resp topicrestore.Response, _ error) {
	if s.Image().TopicByID(req.ID) == nil {
		if err := s.catchUp(ctx); err != nil {
			return resp, err
		}
	}
	img := s.Image()
	topic, origin := img.TopicByID(req.ID), img.RestoreOrigin(req.ID)
	if topic == nil || origin == nil || shownName(topic) != req.As || origin.Topic != req.Topic {
		return resp, errCancelled(req.As)
	}
	resp = topicrestore.Response{
		ID: req.ID, Origin: *origin, Finished: !img.Restoring(req.ID), Progress: s.progress(img, topic),
		Swaps: img.Swap(req.ID) != nil,
	}
	if origin.SkippedGroups != "" && !by.SeesStore { // the right to describe the cluster also lists all groups
		resp.Origin.SkippedGroups = "a broker's log names them"
	}
	if resp.Progress.Problem != "" && !by.SeesStore {
		resp.Progress.Problem = "an operator can see the cause with `ottla cluster health`"
	}
	return resp, nil
}

// shownName is the name that a topic will have, if it is being filled in the trash.
func shownName(t *image.Topic) string {
	if t.Trashed != nil {
		return t.Trashed.Name
	}
	return t.Name
}

// cancelCommand ends the restore of a topic. If that is filled in the trash, its name still means the live topic.
func cancelCommand(img *image.Image, id protocol.TopicID) string {
	t := img.TopicByID(id)
	if t.Trashed != nil {
		return fmt.Sprintf("ottla trash purge %s --id=%s", t.Trashed.Name, id)
	}
	return "ottla topic delete " + t.Name
}

func errCancelled(topic string) error {
	return protocol.Errorf(kerr.UnknownTopicID, "Topic %s was deleted, which has cancelled its restore.", topic)
}

func (s *service) progress(img *image.Image, topic *image.Topic) (sum topicrestore.Progress) {
	s.mu.Lock()
	if j := s.jobs[topic.ID]; j != nil {
		sum.Problem = j.problem()
	}
	s.mu.Unlock()
	for n, p := range img.RestorePartitions(topic.ID) {
		sum.Total += int64(p.End - p.Start)
		switch topic.Partitions[n].Leader {
		case protocol.NoBroker:
			sum.Problem = fmt.Sprintf("partition %d has no leader", n)
		case s.ID:
			if leader, err := s.Replicas.Restoring(topic.ID, int32(n)); err == nil { // the job reports an error
				sum.Copied += int64(max(min(leader.Offsets().HighWatermark, p.End)-p.Start, 0))
			}
		}
	}
	return sum
}

func (s *service) report(to *report.Node, img *image.Image, mayDescribe feature.DescribeCheck) {
	img = img.WithTrash() // a topic that is to take a live one's place is filled there
	for _, topic := range img.RestoringTopics() {
		p := s.progress(img, topic)
		r := report.TopicRestore{
			ID: topic.ID.String(), Moment: img.RestoreOrigin(topic.ID).Time, Copied: p.Copied, Total: p.Total,
		}
		if mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: shownName(topic)}) {
			r.Topic, r.Problem = shownName(topic), p.Problem
		}
		to.TopicRestores = append(to.TopicRestores, r)
	}
}
