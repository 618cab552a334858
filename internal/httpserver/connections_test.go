package httpserver

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// rig is a server with two general connections. /poll waits for release, and /denied is not authenticated.
type rig struct {
	*testing.T
	server            *Server
	host              byte // of the next clients
	oneUser           bool // for each address; otherwise four take turns
	listener          pipeListener
	stop              context.CancelFunc
	release           chan struct{}
	free              atomic.Int32 // descriptors
	parked, throttled atomic.Int32
}

func (r *rig) BorrowDescriptor(spare int) bool {
	return int(r.free.Load()) > spare && r.free.Add(-1) >= 0
}

func (r *rig) ReturnDescriptor() { r.free.Add(1) }

func (r *rig) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	if req.URL.Path != "/poll" {
		return
	}
	from := AnonymousUser(req)
	if !r.oneUser {
		from.Principal.Name = fmt.Sprint(r.parked.Load() % 4)
	}
	if !Reserve(req, from) {
		r.throttled.Add(1)
		return
	}
	r.parked.Add(1)
	defer r.parked.Add(-1)
	select {
	case <-r.release:
	case <-req.Context().Done():
	}
}

func inRig(t *testing.T, connections int, descriptors int32, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		r := &rig{T: t, listener: make(pipeListener), stop: stop, release: make(chan struct{})}
		r.free.Store(descriptors)
		s := New(r, func() int { return 2 })
		r.server = s
		if connections > 0 {
			s.OpenGateway(Gateway{
				Connections: connections, Descriptors: r, HasKeys: func() bool { return true },
				Serves: func(r *http.Request) bool { return r.URL.Path != "/console" },
			})
		}
		go Run(ctx, s, r.listener)
		test(r)
		stop()
		time.Sleep(2 * drainTime)
		r.want("free descriptors at the end", r.free.Load(), descriptors)
	})
}

type remoteConn struct {
	net.Conn
	host byte
}

func (c remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, c.host)} }

type clients struct {
	conns []net.Conn
	open  atomic.Int32
}

func (r *rig) connect(n int) *clients { return r.open(n, "") }
func (r *rig) poll(n int) *clients    { return r.open(n, "GET /poll HTTP/1.1\r\nHost: node\r\n\r\n") }

func (r *rig) open(n int, request string) *clients {
	c := new(clients)
	for range n {
		near, far := net.Pipe()
		r.listener <- remoteConn{far, r.host}
		c.conns = append(c.conns, near)
		c.open.Add(1)
		go func() {
			defer c.open.Add(-1)
			if request != "" {
				io.WriteString(near, request)
			}
			io.Copy(io.Discard, near)
		}()
		synctest.Wait()
	}
	return c
}

func (c *clients) get(path string) *clients {
	for _, conn := range c.conns {
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: node\r\n\r\n", path)
		synctest.Wait()
	}
	return c
}

func (r *rig) want(what string, got, want int32) {
	r.Helper()
	if got != want {
		r.Errorf("%s: %d, want %d", what, got, want)
	}
}

func TestANewHTTPConnectionDisplacesTheLeastRecentlyUsed(t *testing.T) {
	inRig(t, 0, 0, func(r *rig) {
		used, unused := r.connect(1), r.connect(1)
		used.get("/console")
		r.connect(1)
		r.want("used", used.open.Load(), 1)
		r.want("unused", unused.open.Load(), 0)
	})
}

func TestPollsAndOtherConnectionsDoNotDisplaceEachOther(t *testing.T) {
	inRig(t, 2000+DefaultConnections, 5000, func(r *rig) {
		polls := r.poll(2000)
		console := r.connect(2).get("/console")
		r.connect(300).get("/denied")
		r.connect(10).get("/poll")
		r.want("throttled", r.throttled.Load(), 10)
		r.want("console", console.open.Load(), 2)
		r.want("later console", r.connect(10).get("/console").open.Load(), 2)
		r.want("parked", r.parked.Load(), 2000)

		close(r.release)
		r.connect(300).get("/denied")
		r.want("idle", polls.open.Load(), 2000)
		r.connect(10).get("/poll")
		r.want("idle after further polls", polls.open.Load(), 1990)
	})
}

func TestPollsNeedDescriptorsButProbesDoNot(t *testing.T) {
	inRig(t, 1000, 3, func(r *rig) {
		for range 4 {
			r.connect(1).get("/poll")
		}
		r.want("parked", r.parked.Load(), 3)
		r.want("throttled", r.throttled.Load(), 1)
		r.want("probe", r.connect(1).get("/console").open.Load(), 1)
	})
}

func TestLargeHeadersDoNotEnterTheGatewaysBudget(t *testing.T) {
	inRig(t, 1000, 1000, func(r *rig) {
		r.poll(1)
		r.connect(10).get("/poll?" + strings.Repeat("x", maxGatewayHeaderBytes))
		r.want("parked", r.parked.Load(), 1+2)
	})
}

func TestAServerThatStopsWaitsForTheGatewaysResponses(t *testing.T) {
	inRig(t, 1000, 1000, func(r *rig) {
		polls := r.poll(3)
		r.stop()
		synctest.Wait()
		r.want("before the responses", polls.open.Load(), 3)
		close(r.release)
		synctest.Wait()
		r.want("after them", polls.open.Load(), 0)
	})
}

func TestAnUnusedGatewayTakesNothing(t *testing.T) {
	inRig(t, 20_000, 20_000, func(r *rig) {
		r.want("open", r.connect(10).get("/denied").open.Load(), 2)
		r.want("free", r.free.Load(), 20_000)
	})
}

func TestAGatewayWithoutKeysDelaysNoProbe(t *testing.T) {
	inRig(t, 20_000, 20_000, func(r *rig) {
		r.server.limit.gateway.Load().HasKeys = func() bool { return false }
		began := time.Now()
		r.connect(10)
		r.want("probe", r.connect(1).get("/console").open.Load(), 1)
		r.want("pauses", int32(time.Since(began)/acceptPause), 0)
	})
}

func TestClientsWithoutAKeyGetFewDescriptorsAndNotTheLast(t *testing.T) {
	inRig(t, 20_000, 20_000, func(r *rig) {
		r.poll(1)
		r.host++
		began := time.Now()
		strangers := r.connect(maxUnproven + 100).get("/denied")
		r.want("open", strangers.open.Load(), maxUnproven)
		r.want("pauses", int32(time.Since(began)/acceptPause), maxPauses)

		defer r.free.Add(r.free.Swap(0)) // Kafka clients take all the others
		strangers.get("/denied")
		r.connect(10)
		r.want("given back", r.free.Load(), maxUnproven)
	})
}

func TestATrustedClientCanOpenAllItsConnectionsBeforeItSends(t *testing.T) {
	for _, open := range []bool{false, true} {
		inRig(t, 4000, 4000, func(r *rig) {
			if r.server.limit.gateway.Load().Open = open; !open {
				r.poll(1)
			}
			workers := r.connect(2000)
			r.host++
			r.connect(2000)
			r.want("left to Kafka clients", min(r.free.Load(), 500), 500)
			r.want("probe", r.connect(1).get("/console").open.Load(), 1)
			time.Sleep(2 * headerTimeout)
			r.want("workers", workers.get("/poll").open.Load(), 2000)
		})
	}
}

func TestTheFirstBurstWaitsForItsFirstLogin(t *testing.T) {
	inRig(t, 4000, 4000, func(r *rig) {
		first, held := r.connect(2), r.connect(1)
		time.Sleep(time.Second)
		first.get("/poll")
		held.get("/poll")
		r.want("parked", r.parked.Load(), 3)
	})
}

func TestAClientWithMostPollsLeavesTheLastConnectionsToOthers(t *testing.T) {
	inRig(t, 2048+DefaultConnections, 5000, func(r *rig) {
		r.oneUser = true
		r.poll(2100)
		r.want("parked", r.parked.Load(), 2048-64)
		r.host++
		r.poll(10)
		r.want("parked with those of another address", r.parked.Load(), 2048-64+10)
	})
}
