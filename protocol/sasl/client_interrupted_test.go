package sasl

import (
	"encoding/binary"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// hangsUp answers SaslHandshake, and ends the connection at the first SCRAM message.
type hangsUp struct {
	net.Conn
	answer *strings.Reader
	sent   strings.Builder
}

func (c *hangsUp) Read(p []byte) (int, error)  { return c.answer.Read(p) }
func (c *hangsUp) Write(p []byte) (int, error) { return c.sent.Write(p) }
func (c *hangsUp) RemoteAddr() net.Addr        { return &net.TCPAddr{} }

func TestAnInterruptedLoginIsRepeatedAsANode(t *testing.T) {
	client := &Client{mechanism: ScramSHA512, user: "node", password: "secret"}
	body := new(kmsg.SASLHandshakeResponse).AppendTo([]byte{0, 0, 0, 1})
	frame := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
	for range 2 {
		c := &hangsUp{answer: strings.NewReader(string(frame))}
		if err := client.Login(t.Context(), c); err == nil || !strings.Contains(c.sent.String(), nodeExtension) {
			t.Errorf("sent %q: %v", c.sent.String(), err)
		}
	}
}
