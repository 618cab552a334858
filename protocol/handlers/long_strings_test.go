package handlers

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// answering returns a client of a broker that gives resp to each request of its kind.
func answering(t *testing.T, resp kmsg.Response) *client {
	b := newBroker(t)
	b.row(resp.Key()).handle = func(_ *Handlers, _ *row, c *server.Call) {
		fill(c, resp)
		c.Done()
	}
	return b.dial(t)
}

func TestAResponseThatCannotBeEncodedClosesTheConnection(t *testing.T) {
	c := answering(t, &kmsg.DescribeClusterResponse{ClusterID: strings.Repeat("x", wire.MaxString+1)})
	c.send(1, kmsg.NewPtrDescribeClusterRequest())
	c.closed()
}

func TestALongErrorMessageIsCutToFitIntoAResponse(t *testing.T) {
	err := protocol.Errorf(kerr.InvalidRequest, "Unknown name %s.", strings.Repeat("😀", 10_000))
	c := answering(t, &kmsg.DescribeClusterResponse{ErrorMessage: protocol.ErrorMessage(err)})
	got := *ask[*kmsg.DescribeClusterResponse](c, 1, kmsg.NewPtrDescribeClusterRequest()).ErrorMessage
	if !strings.HasPrefix(got, "Unknown name 😀") || !strings.HasSuffix(got, "😀...") || !utf8.ValidString(got) {
		t.Errorf("got %.40q of %d bytes", got, len(got))
	}
}
