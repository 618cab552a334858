package handlers

import (
	"bytes"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/sharefetch"
	"ottla/protocol/sharestatus"
)

// fakeShares answers every request with its response. With abandoned, it never completes one.
type fakeShares struct {
	response  sharefetch.Response
	submitted chan struct{}
	abandoned chan struct{}
}

func (b *broker) deliverShares(s *fakeShares) {
	b.enableShareGroups()
	o := b.Options
	o.Shares = s
	b.Handlers = New(o)
}

func (s *fakeShares) Submit(_ *sharefetch.Request, complete func()) sharefetch.Pending {
	if s.abandoned == nil {
		complete()
	} else {
		close(s.submitted)
	}
	return s
}

func (s *fakeShares) Response() sharefetch.Response { return s.response }

func (s *fakeShares) Abandon() {
	if s.abandoned != nil {
		close(s.abandoned)
	}
}

func (s *fakeShares) Status(_ string, _ []protocol.TopicIDPartition, _ sharestatus.Query, done func([]sharestatus.Result)) {
	done(nil)
}

// shareDeliveryRequest is a ShareFetch or ShareAcknowledge of group "g" for one topic.
func shareDeliveryRequest(key int16, topic protocol.TopicID) kmsg.Request {
	if kmsg.Key(key) == kmsg.ShareFetch {
		return &kmsg.ShareFetchRequest{GroupID: new("g"), MemberID: new("m"), Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}},
		}}
	}
	return &kmsg.ShareAcknowledgeRequest{
		GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{}}},
		},
	}
}

// memorySource is a sharefetch.Source without a file.
type memorySource struct{ *bytes.Reader }

func (memorySource) Buffered(int64) bool    { return false }
func (memorySource) Memory() ([]byte, bool) { return nil, false }
func (memorySource) FD() (uintptr, bool)    { return 0, false }
func (memorySource) Release()               {}

func TestShareFetchResponseJoinsFilesAndCopies(t *testing.T) {
	for version := int16(1); version <= 2; version++ {
		b := newBroker(t)
		b.deliverShares(&fakeShares{response: sharefetch.Response{LockDuration: time.Second, Partitions: []sharefetch.Result{
			{Partition: protocol.TopicIDPartition{ID: idOf("t"), Partition: 1}, Err: kerr.TopicAuthorizationFailed},
			{
				Partition:      protocol.TopicIDPartition{ID: idOf("t")},
				AcknowledgeErr: protocol.Errorf(kerr.InvalidRecordState, "not yours"),
				Acquired:       []sharefetch.Acquired{{First: 3, Last: 4, DeliveryCount: 2}},
				Records: []sharefetch.Chunk{
					{Bytes: []byte("ab"), Size: 2},
					{Source: memorySource{bytes.NewReader([]byte("..cd.."))}, Position: 2, Size: 2},
					{Bytes: []byte("e"), Size: 1},
				},
			},
		}}})
		resp := ask[*kmsg.ShareFetchResponse](b.dial(t), version, shareDeliveryRequest(78, idOf("t")))
		if resp.AcquisitionLockTimeoutMillis != 1000 || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 2 {
			t.Fatalf("%+v", resp)
		}
		p, denied := resp.Topics[0].Partitions[0], resp.Topics[0].Partitions[1]
		if string(p.Records) != "abcde" || *p.AcknowledgeErrorMessage != "not yours" || p.AcquiredRecords[0].LastOffset != 4 {
			t.Errorf("%+v", p)
		}
		if denied.ErrorCode != kerr.TopicAuthorizationFailed.Code || denied.CurrentLeader.LeaderID != -1 {
			t.Errorf("%+v", denied)
		}
	}
}

func TestShareFetchOfAClosedConnectionIsAbandoned(t *testing.T) {
	b, shares := newBroker(t), &fakeShares{submitted: make(chan struct{}), abandoned: make(chan struct{})}
	b.deliverShares(shares)
	c := b.dial(t)
	c.send(2, shareDeliveryRequest(78, idOf("t")))
	<-shares.submitted
	if err := c.conn.Close(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-shares.abandoned:
	case <-time.After(time.Minute):
		t.Fatal("the request was not abandoned")
	}
}

func TestAcknowledgementBatchesAreValidated(t *testing.T) {
	for name, c := range map[string]struct {
		batches      []sharefetch.Batch
		renew, valid bool
	}{
		"one type for a range": {[]sharefetch.Batch{shareBatch(0, 9, []int8{1})}, false, true},
		"a type per offset":    {[]sharefetch.Batch{shareBatch(0, 3, []int8{0, 1, 2, 3})}, false, true},
		"announced renewal":    {[]sharefetch.Batch{shareBatch(0, 0, []int8{4})}, true, true},
		"unannounced renewal":  {[]sharefetch.Batch{shareBatch(0, 0, []int8{4})}, false, false},
		"unknown type":         {[]sharefetch.Batch{shareBatch(0, 0, []int8{5})}, true, false},
		"negative type":        {[]sharefetch.Batch{shareBatch(0, 0, []int8{-1})}, false, false},
		"no type":              {[]sharefetch.Batch{shareBatch(0, 0, nil)}, false, false},
		"too few types":        {[]sharefetch.Batch{shareBatch(0, 2, []int8{1, 1})}, false, false},
		"reversed range":       {[]sharefetch.Batch{shareBatch(1, 0, []int8{1})}, false, false},
		"descending batches":   {[]sharefetch.Batch{shareBatch(2, 3, []int8{1}), shareBatch(0, 1, []int8{1})}, false, false},
	} {
		if err := checkAcknowledgements(c.batches, c.renew); (err == nil) != c.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}
