package handlers

// This file refuses the versions that are not served. Three APIs have old ones that Kafka 3.9 lists in ApiVersions, but
// can answer with UNSUPPORTED_VERSION for each partition:
//
//	Fetch v0 to v3                   need message formats 0 and 1; Kafka refuses them if down-conversion is off
//	OffsetCommit v0, OffsetFetch v0  keep offsets in ZooKeeper; Kafka refuses them in KRaft mode
//
// A client that sends them gets Kafka's error, because it would take a closed connection for a network fault and retry
// for ever.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/server"
)

func refusedTable() []row {
	anybody := open("only repeats the request's names")
	return []row{
		api(upTo(0, 3), everywhere, metadataFrame, now, anybody, refuseFetch),
		api(upTo(0, 0), everywhere, metadataFrame, now, anybody, refuseOffsetCommit),
		api(upTo(0, 0), everywhere, adminFrame, now, anybody, refuseOffsetFetch),
	}
}

var refusedIndex = newIndex(refusedTable())

// lowestListed is the lowest version in ApiVersions. It includes the refused versions of Fetch: a consumer that finds
// none of its own there sends no Fetch, so the broker could not name it, and Java's 0.10.2 then polls without an error.
func (r *row) lowestListed() int16 {
	if r.key == kmsg.Fetch.Int16() {
		return 0
	}
	return r.min
}

// refuseVersion answers or closes c, and notes its client for ottla top and the findings.
func (h *Handlers) refuseVersion(c *server.Call) {
	c.Conn.Account().Unsupported(c.Received, c.Key, c.Version)
	if r := refusedIndex.row(c.Key); r != nil && r.min <= c.Version && c.Version <= r.max {
		h.work(r, c)
		return
	}
	c.Close(fmt.Errorf("%s version %d is not supported", kmsg.NameForKey(c.Key), c.Version))
}

func refuseFetch(r *request, req *kmsg.FetchRequest) kmsg.Response {
	resp, refused := kmsg.NewPtrFetchResponse(), kmsg.NewFetchResponseTopicPartition()
	refused.ErrorCode, refused.HighWatermark = r.code(kerr.UnsupportedVersion), int64(protocol.NoOffset)
	refused.RecordBatches = []byte{} // old clients cannot read null
	for _, t := range req.Topics {
		answer := kmsg.FetchResponseTopic{Topic: t.Topic}
		answer.Partitions = make([]kmsg.FetchResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			refused.Partition = p.Partition
			answer.Partitions[i] = refused
		}
		resp.Topics = append(resp.Topics, answer)
	}
	return resp
}

func refuseOffsetCommit(r *request, req *kmsg.OffsetCommitRequest) kmsg.Response {
	a := commitAnswer{request: r}
	return a.failed(req, kerr.UnsupportedVersion)
}

func refuseOffsetFetch(r *request, req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Topics = failAll(req.Topics, kerr.UnsupportedVersion, r.failOffsetTopic)
	return resp
}
