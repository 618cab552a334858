package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol"
	"ottla/protocol/listener/certs"
)

// testTLS has configurations for both ends. They accept any time, because bubbles have their own.
var testTLS = sync.OnceValues(func() (server, client *tls.Config) {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	created := time.Now()
	ca, err := certs.NewAuthority("ca", time.Hour)
	check(err)
	pair, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}, Hosts: []string{"node"}})
	check(err)
	key, err := pair.TLS()
	check(err)
	return &tls.Config{Certificates: []tls.Certificate{key}, DynamicRecordSizingDisabled: true},
		&tls.Config{RootCAs: ca.Pool(), ServerName: "node", Time: func() time.Time { return created }}
})

func tlsListener() ListenerOptions {
	config, _ := testTLS()
	return ListenerOptions{Name: "TEST", TLS: config}
}

func tlsClient(c net.Conn) *tls.Conn {
	_, config := testTLS()
	return tls.Client(c, config)
}

// encrypted makes a fixture dial with TLS.
func encrypted(f *fixture) *fixture {
	dial := f.dial
	f.dial = func() net.Conn { return tlsClient(dial()) }
	return f
}

// corked holds back what is written, so that a test decides how TLS records reach the socket.
type corked struct {
	net.Conn
	held *bytes.Buffer
}

func (c *corked) Write(b []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(b)
	}
	return c.Conn.Write(b)
}

// dialCorked completes a handshake. seal returns the records for plaintext without sending them.
func dialCorked(t *testing.T, socket net.Conn) (c *tls.Conn, seal func(plaintext ...[]byte) []byte) {
	t.Helper()
	under := &corked{Conn: socket}
	c = tlsClient(under)
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	return c, func(plaintext ...[]byte) []byte {
		under.held = new(bytes.Buffer)
		defer func() { under.held = nil }()
		for _, p := range plaintext {
			send(t, c, p)
		}
		return under.held.Bytes()
	}
}

// countingSettler counts what would be disk syncs.
type countingSettler struct {
	*settler
	syncs atomic.Int32
}

func (s *countingSettler) RunFlush() {
	s.syncs.Add(1)
	s.settler.RunFlush()
}

func TestPipelinedRequestsOverTLSShareOneSync(t *testing.T) {
	s := &countingSettler{settler: newSettler()}
	sent := make(chan struct{})
	dispatch := dispatcherFunc(func(c *Call) {
		<-sent // the pass begins when everything is in the socket
		s.Dispatch(c)
	})
	socket := startTCPListener(t, Options{Dispatcher: dispatch, Flusher: s}, tlsListener()).dial()
	c, seal := dialCorked(t, socket)
	defer c.Close()
	const requests = 20
	var frames [][]byte
	for i := range int32(requests) {
		frames = append(frames, request(keyBig, i, strings.Repeat("x", 500)))
	}
	send(t, socket, seal(frames...)) // a record each, and more than the first buffer takes
	close(sent)
	for i := range int32(requests) {
		wantReply(t, c, i, fmt.Sprint("late ", i))
	}
	if n := s.syncs.Load(); n != 1 {
		t.Errorf("%d requests took %d syncs", requests, n)
	}
}

func TestTLSRecordsMayArriveInPieces(t *testing.T) {
	f := startTCPListener(t, Options{Dispatcher: dispatcherFunc(echo)}, tlsListener())
	socket := f.dial()
	c, seal := dialCorked(t, socket)
	defer c.Close()
	first, second := request(keyEcho, 1, "first"), request(keyEcho, 2, "second")
	for cut := 1; cut < len(second); cut++ {
		whole, split := seal(first), seal(second)
		send(t, socket, append(whole, split[:cut]...))
		wantReply(t, c, 1, "first") // so the server has met the partial record
		send(t, socket, split[cut:])
		wantReply(t, c, 2, "second")
	}
}

func TestACorruptTLSRecordEndsTheConnectionWithAnAlert(t *testing.T) {
	f := startTCPListener(t, Options{Dispatcher: dispatcherFunc(echo)}, tlsListener())
	socket := f.dial()
	c, seal := dialCorked(t, socket)
	defer c.Close()
	send(t, c, request(keyEcho, 1, "good"))
	wantReply(t, c, 1, "good")
	record := seal(request(keyEcho, 2, "corrupt"))
	record[len(record)-1]++
	send(t, socket, record)
	if _, err := c.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "bad record MAC") {
		t.Errorf("the client got %v", err)
	}
}

func TestAClosedTLSConnectionEndsWithCloseNotify(t *testing.T) {
	f := startTCPListener(t, Options{Dispatcher: dispatcherFunc(func(c *Call) { c.DoneThenClose(io.EOF) })}, tlsListener())
	socket := f.dial()
	c, _ := dialCorked(t, socket)
	defer c.Close()
	send(t, c, request(keyEcho, 1, ""))
	rest, err := io.ReadAll(socket)
	const reply, alert, overhead = 8, 2, 22 // in TLS 1.3
	if err != nil || !bytes.HasPrefix(rest[max(0, len(rest)-alert-overhead):], []byte{23, 3, 3, 0, alert + overhead - 5}) ||
		len(rest) < reply+alert+2*overhead {
		t.Errorf("the stream ends with %x, %v", rest, err)
	}
}

func TestHandshakesHaveADeadlineAndHoldASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		causes := make(chan error, 10)
		listener := tlsListener()
		listener.HandshakeFailed = func(_ *Conn, cause error) { causes <- cause }
		f := startMemListener(t, Options{Dispatcher: dispatcherFunc(echo), MaxConnections: 2}, listener)
		defer f.shutdown()
		stalled := f.dial()
		send(t, stalled, []byte{22, 3, 1})
		good := tlsClient(f.dial())
		defer good.Close()
		send(t, good, request(keyEcho, 1, "not held up"))
		wantReply(t, good, 1, "not held up")
		if err := tlsClient(f.dial()).Handshake(); err == nil {
			t.Error("a third connection was accepted")
		}

		began := time.Now()
		wantClosed(t, stalled)
		if cause := <-causes; time.Since(began) > f.o.HandshakeTimeout || !strings.Contains(cause.Error(), "within 10s") {
			t.Errorf("closed after %v: %v", time.Since(began), cause)
		}
		time.Sleep(f.o.HandshakeTimeout)
		send(t, good, request(keyEcho, 2, "the deadline is gone"))
		wantReply(t, good, 2, "the deadline is gone")

		f.dial().Close()
		synctest.Wait()
		if len(causes) > 0 {
			t.Errorf("a port probe was reported: %v", <-causes)
		}
	})
}

func TestShutdownDoesNotWaitForAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMemListener(t, Options{Dispatcher: dispatcherFunc(echo)}, tlsListener())
		send(t, f.dial(), []byte{22})
		synctest.Wait()
		began := time.Now()
		f.shutdown()
		if took := time.Since(began); took > 0 || len(f.logs.lines()) > 0 {
			t.Errorf("shutdown took %v and logged %q", took, f.logs.lines())
		}
	})
}

func TestTheHandshakeDecidesThePrincipal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refuse atomic.Bool
		listener := tlsListener()
		listener.Principal = func(tls.ConnectionState) (protocol.Principal, error) {
			if refuse.Load() {
				return protocol.Principal{}, errors.New("no rule matches")
			}
			return protocol.Principal{Type: "User", Name: "alice"}, nil
		}
		f := startMemListener(t, Options{Dispatcher: dispatcherFunc(func(c *Call) {
			binding, err := c.Conn.ChannelBinding()
			c.Reply.SetBuf(fmt.Appendf(c.Reply.Buf(), "%v %x %v", c.Conn.Principal(), binding, err))
			c.Done()
		})}, listener)
		defer f.shutdown()
		c := tlsClient(f.dial())
		defer c.Close()
		send(t, c, request(keyEcho, 1, ""))
		binding, err := certs.ChannelBinding(c.ConnectionState())
		wantReply(t, c, 1, fmt.Sprintf("User:alice %x %v", binding, err))

		refuse.Store(true)
		wantClosed(t, tlsClient(f.dial()))
		if lines := f.logs.lines(); len(lines) != 1 || !strings.Contains(lines[0], "no rule matches") {
			t.Errorf("logged %q", lines)
		}
	})
}

// BenchmarkPipelinedSyncs reports how many requests share a sync when a client keeps five in flight,
// as producers do.
func BenchmarkPipelinedSyncs(b *testing.B) {
	for name, listener := range map[string]ListenerOptions{"plaintext": {}, "TLS": tlsListener()} {
		b.Run(name, func(b *testing.B) {
			const inFlight = 5
			s := &slowSettler{}
			server := New(Options{Dispatcher: s, Flusher: s, MaxFrame: testMaxFrameOf})
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				b.Fatal(err)
			}
			go func() { _ = server.ServeListener(b.Context(), l, listener) }()
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				b.Fatal(err)
			}
			if listener.TLS != nil {
				c = tlsClient(c)
			}
			frame, reply := request(keyBig, 1, strings.Repeat("x", 16<<10)), make([]byte, 8)
			for range inFlight - 1 {
				exchange(b, c, frame, nil)
			}
			for b.Loop() {
				exchange(b, c, frame, reply)
			}
			c.Close()
			if err := server.Shutdown(b.Context()); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(b.N)/float64(s.syncs), "requests/sync")
		})
	}
}

// slowSettler answers the calls of one connection after a sync that takes a millisecond.
type slowSettler struct {
	parked []*Call
	syncs  int
}

func (s *slowSettler) Dispatch(c *Call) { c.Park(s); s.parked = append(s.parked, c) }
func (s *slowSettler) Finish(*Call)     {}
func (s *slowSettler) FlushIsDue() bool { return len(s.parked) > 0 }

func (s *slowSettler) RunFlush() {
	<-time.After(time.Millisecond)
	for _, c := range s.parked {
		c.Wake()
	}
	s.parked, s.syncs = s.parked[:0], s.syncs+1
}
