package topiccopy

import (
	"bytes"
	"cmp"
	"compress/zlib"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/nullable"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
)

// progress is what a later run needs. If it has Lanes, it describes a round of which any part may be written.
type progress struct {
	Source       [16]byte // the topic id
	Began, Saved time.Time
	Spread       int // the number of partitions over which keys are spread; 0 if records keep their partition
	Producer     int64
	Epoch        int16 // of each lane's first batch; each further batch has the next one
	Records      int64 // including the round's
	Missed       int64
	Spans        []span          // by partition
	Lanes        map[int32]*lane `json:",omitempty"` // by the target's partition
}

// span is a partition of the source. The offsets below From are done, and the round has those up to Next.
type span struct {
	Partition       int32
	From, Next, End int64
}

// lane is the batches of a round for one partition of the target.
type lane struct {
	After int64   // the partition's end offset before the round
	Ends  []place // after the last record of each batch

	batches [][]byte // nil for one whose records the source no longer has
}

// place is a position in the source. A round's records are in ascending order of their places.
type place struct {
	Partition int32 `json:"p"`
	Offset    int64 `json:"o"`
}

func (a place) before(b place) bool {
	return a.Partition < b.Partition || (a.Partition == b.Partition && a.Offset < b.Offset)
}

func (p *progress) left() (offsets int64) {
	for _, s := range p.Spans {
		offsets += max(s.End-s.Next, 0)
	}
	return offsets
}

func (p *progress) partitions() (all []int32) {
	for _, s := range p.Spans {
		all = append(all, s.Partition)
	}
	return all
}

// settled returns a copy of the progress as it is once its round is written.
func (p progress) settled() progress {
	batches := 0
	for _, l := range p.Lanes {
		batches = max(batches, len(l.Ends))
	}
	p.Epoch, p.Lanes, p.Spans = p.Epoch+int16(batches), map[int32]*lane{}, slices.Clone(p.Spans)
	for i := range p.Spans {
		p.Spans[i].From = p.Spans[i].Next
	}
	return p
}

const (
	// chunkBytes become 4,000 characters, below the default of offset.metadata.max.bytes.
	chunkBytes        = 3000
	maxSpansPerTarget = 100 // so many fit into a chunk, beside a lane
	maxProgressBytes  = 16 << 20
	commitTimeout     = time.Minute
)

// store keeps the progress in the metadata of a group's offsets for the target. The offsets themselves are -1. It
// commits them in a transaction, only so that a later run fences this one.
type store struct {
	client   *kgo.Client
	name     string // of the copy
	group    string // the name and a part of the target's id; also the transactional id
	producer int64
	epoch    int16
	zipper   *zlib.Writer
}

func newStore(target topic, name string) *store {
	group := fmt.Sprintf("%s%x", name, target.id[:3])
	return &store{client: target.client, name: name, group: group, producer: -1, epoch: -1, zipper: zlib.NewWriter(nil)}
}

func howToBeginAgain(group string) string {
	return fmt.Sprintf(`to begin another copy, first run "ottla group delete %s" in the target's cluster`,
		phrase.ShellName(group))
}

// failure explains the error code of a request about the progress.
func (s *store) failure(code int16, target topic) error {
	need := admin.ToWrite.Txn(s.group)
	switch code {
	case kerr.GroupAuthorizationFailed.Code:
		need = admin.ToRead.Group(s.group)
	case kerr.TopicAuthorizationFailed.Code:
		need = admin.ToRead.Topic(target.name)
	}
	return need.CannotCode("store the copy's progress under", code, nil)
}

// open fences all earlier runs and attempts, and returns the progress, or nil if there is none.
func (s *store) open(ctx context.Context, target topic) (*progress, error) {
	req := &kmsg.InitProducerIDRequest{TransactionalID: &s.group, ProducerID: s.producer, ProducerEpoch: s.epoch,
		TransactionTimeoutMillis: int32(commitTimeout.Milliseconds())}
	resp, err := req.RequestWith(ctx, s.client)
	switch {
	case err != nil:
		return nil, unanswered("store the copy's progress", err)
	case resp.ErrorCode == kerr.ProducerFenced.Code, resp.ErrorCode == kerr.InvalidProducerEpoch.Code:
		return nil, errors.New("another run of this copy has taken over")
	case resp.ErrorCode != 0:
		return nil, s.failure(resp.ErrorCode, target)
	}
	s.producer, s.epoch = resp.ProducerID, resp.ProducerEpoch
	return s.load(ctx, target)
}

func (s *store) load(ctx context.Context, target topic) (*progress, error) {
	req := &kmsg.OffsetFetchRequest{Group: s.group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{
		{Topic: target.name, Partitions: slices.Sorted(maps.Keys(target.leaders))},
	}}
	resp, err := req.RequestWith(ctx, s.client)
	if err != nil {
		return nil, unanswered("read the copy's progress", err)
	}
	code, chunks := resp.ErrorCode, map[int32]string{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			code, chunks[p.Partition] = cmp.Or(code, p.ErrorCode), nullable.OrEmpty(p.Metadata)
		}
	}
	if code != 0 && code != kerr.GroupIDNotFound.Code {
		return nil, s.failure(code, target)
	}
	var zipped []byte
	for partition := range int32(len(chunks)) {
		zipped, _ = base64.StdEncoding.AppendDecode(zipped, []byte(chunks[partition])) // zlib has a checksum
	}
	if len(zipped) == 0 {
		return nil, nil
	}
	p, err := decode(zipped)
	if err != nil {
		return nil, fmt.Errorf("group %s does not hold the progress of a copy (%v); %s", s.group, err,
			howToBeginAgain(s.group))
	}
	return p, nil
}

// checkFirst refuses to begin a copy that has run before with another topic of the target's name. A repartition or a
// restore may have carried its records over.
func (s *store) checkFirst(ctx context.Context, target topic) error {
	groups, err := target.admin.ListGroups(ctx)
	if err != nil {
		return unanswered("list the groups", err)
	}
	for group := range groups {
		if strings.HasPrefix(group, s.name) && group != s.group {
			return fmt.Errorf("topic %s was replaced after this copy began, so the copy could repeat records; %s",
				target.name, howToBeginAgain(group))
		}
	}
	return nil
}

// decode ignores what follows the progress: chunks of an earlier one that was longer.
func decode(zipped []byte) (*progress, error) {
	unzipped, err := zlib.NewReader(bytes.NewReader(zipped))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(unzipped, maxProgressBytes))
	if err != nil {
		return nil, err
	}
	p := new(progress)
	if err := json.Unmarshal(text, p); err != nil {
		return nil, err
	}
	for _, l := range p.Lanes {
		if l == nil || len(l.Ends) > 2*maxLaneBatches {
			return nil, errors.New("its round is invalid")
		}
	}
	return p, nil
}

func (s *store) save(ctx context.Context, target topic, p *progress) error {
	var zipped bytes.Buffer
	s.zipper.Reset(&zipped)
	if err := errors.Join(json.NewEncoder(s.zipper).Encode(p), s.zipper.Close()); err != nil {
		return err
	}
	offsets := kmsg.TxnOffsetCommitRequestTopic{Topic: target.name, TopicID: target.id}
	for chunk := range slices.Chunk(zipped.Bytes(), chunkBytes) {
		offsets.Partitions = append(offsets.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
			Partition: int32(len(offsets.Partitions)), Offset: -1, LeaderEpoch: -1,
			Metadata: new(base64.StdEncoding.EncodeToString(chunk)),
		})
	}
	if len(offsets.Partitions) > len(target.leaders) {
		return fmt.Errorf("topic %s has too few partitions to store the progress of so many", target.name)
	}
	for _, req := range []kmsg.Request{
		&kmsg.AddOffsetsToTxnRequest{TransactionalID: s.group, ProducerID: s.producer, ProducerEpoch: s.epoch,
			Group: s.group},
		&kmsg.TxnOffsetCommitRequest{TransactionalID: s.group, ProducerID: s.producer, ProducerEpoch: s.epoch,
			Group: s.group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{offsets}},
		&kmsg.EndTxnRequest{TransactionalID: s.group, ProducerID: s.producer, ProducerEpoch: s.epoch, Commit: true},
	} {
		code, err := s.send(ctx, req)
		// The marker of the last commit may still be on its way.
		for code == kerr.ConcurrentTransactions.Code && retry.Sleep(ctx, 5*time.Millisecond) {
			code, err = s.send(ctx, req)
		}
		if err != nil {
			return unanswered("store the copy's progress", err)
		}
		if code != 0 {
			return s.failure(code, target)
		}
	}
	return nil
}

// send makes one step of a commit, and returns its error code.
func (s *store) send(ctx context.Context, req kmsg.Request) (code int16, _ error) {
	answer, err := s.client.Request(ctx, req)
	if err != nil {
		return 0, err
	}
	switch resp := answer.(type) {
	case *kmsg.AddOffsetsToTxnResponse:
		code = resp.ErrorCode
	case *kmsg.TxnOffsetCommitResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.EndTxnResponse:
		if code = resp.ErrorCode; code == 0 && resp.ProducerEpoch >= 0 { // KIP-890
			s.producer, s.epoch = resp.ProducerID, resp.ProducerEpoch
		}
	}
	return code, nil
}
