package node

import (
	"testing"

	"ottla/internal/meta/private"
	"ottla/protocol"
)

func TestEveryInquiryHasARow(t *testing.T) {
	withStopTest(t, 3, func(c stopTest) {
		for tag := range c.nodes[0].gate.handlers.Load().Inquiries {
			if row, found := private.Lookup(tag); !found || row.Needs != protocol.OpDescribe {
				c.Errorf("tag %d has no row in private.Table that needs Describe", tag)
			}
		}
	})
}
