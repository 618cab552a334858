package handlers

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/private"
	"ottla/protocol"
)

// Inquiry answers a tagged field of DescribeCluster for a caller who may describe the cluster. It must
// leave out the topics and groups for which mayDescribe is false. It runs on a goroutine of its own, and may
// block for a few seconds.
type Inquiry func(query []byte, mayDescribe func(protocol.Resource) bool) ([]byte, error)

// maxInquiries bounds the running inquiries of each tag, so that a slow kind cannot crowd out the others.
const maxInquiries = 32

func (r *request) inquiryCall(row private.Row, query []byte) *privateCall {
	row.Needs = protocol.OpDescribe // the promise of Inquiry
	return &privateCall{request: r, kind: row, handler: privateHandler{serve: inquire}, body: query}
}

func inquire(c *privateCall) (any, error) {
	inquiry, mayDescribe := c.Inquiries[c.kind.Tag], c.describeCheck()
	if c.kind.Tag == private.StopStateTag { // never blocks, and a peer would take a refusal for "running"
		return inquiry(c.body, mayDescribe)
	}
	counter, _ := c.inquiring.LoadOrStore(c.kind.Tag, new(atomic.Int32))
	running := counter.(*atomic.Int32)
	if running.Add(1) > maxInquiries {
		running.Add(-1)
		return nil, protocol.Errorf(kerr.ThrottlingQuotaExceeded,
			"The broker is answering %d %s requests already; try again.", maxInquiries, c.kind.Name)
	}
	query := c.keptBody()
	return answerLater(c, defaultTimeout, func(done func([]byte, error)) {
		go func() {
			answer, err := inquiry(query, mayDescribe)
			running.Add(-1)
			done(answer, err)
		}()
	}, asIs)
}
