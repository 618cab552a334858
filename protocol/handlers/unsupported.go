package handlers

// This file refuses the versions that are not served. OffsetCommit v0 and OffsetFetch v0 keep offsets in ZooKeeper.
// They get UNSUPPORTED_VERSION for each partition, as from Kafka 3.9 in KRaft mode, because their clients would take a
// closed connection for a network fault and retry for ever.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/server"
)

func refusedTable() []row {
	anybody := open("only repeats the request's names")
	return []row{
		api(upTo(0, 0), everywhere, metadataFrame, now, anybody, refuseOffsetCommit),
		api(upTo(0, 0), everywhere, adminFrame, now, anybody, refuseOffsetFetch),
	}
}

var refusedIndex = newIndex(refusedTable())

// refuseVersion answers or closes c, and notes its client for ottla top and the findings.
func (h *Handlers) refuseVersion(c *server.Call) {
	c.Conn.Account().Unsupported(c.Received, c.Key, c.Version)
	if r := refusedIndex.row(c.Key); r != nil && r.min <= c.Version && c.Version <= r.max {
		h.work(r, c)
		return
	}
	c.Close(fmt.Errorf("%s version %d is not supported", kmsg.NameForKey(c.Key), c.Version))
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
