package seaweed

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Proxy forwards HTTP requests from one loopback address to another, and can delay, stall or refuse them.
type Proxy struct {
	Endpoint string // http://HOST:PORT

	server    *httptest.Server
	transport *http.Transport

	interceptor atomic.Pointer[func(*http.Request) Fault]

	mu      sync.Mutex
	latency time.Duration
	refuse  bool
	stalled chan struct{} // nil, or closed by Resume
}

// NewProxy starts a proxy to target, which is HOST:PORT. It ends with the test.
func NewProxy(t testing.TB, target string) *Proxy {
	p := LaunchProxy(target)
	t.Cleanup(p.Close)
	return p
}

// LaunchProxy is NewProxy for a program that is not a test. The caller closes the proxy.
func LaunchProxy(target string) *Proxy {
	transport := &http.Transport{DialContext: Dial, MaxIdleConnsPerHost: 128, DisableCompression: true}
	forward := &httputil.ReverseProxy{
		// The Host header stays as it is, because the request's signature covers it.
		Rewrite:    func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", target },
		Transport:  transport,
		ErrorLog:   log.New(io.Discard, "", 0), // the client gets a 502, or has gone
		BufferPool: copyBuffers{},
	}
	p := &Proxy{transport: transport}
	p.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !p.admit(r) {
			panic(http.ErrAbortHandler) // closes the connection
		}
		switch p.faultOf(r) {
		case NoFault:
			forward.ServeHTTP(w, r)
		case Unavailable:
			w.WriteHeader(http.StatusServiceUnavailable)
		case LostResponse:
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
	}))
	p.Endpoint = p.server.URL
	return p
}

// Close ends the proxy and its connections.
func (p *Proxy) Close() {
	p.Refuse()
	p.server.CloseClientConnections()
	p.server.Close()
	p.transport.CloseIdleConnections()
}

// copyBuffers are large, so that the proxy takes little CPU time from what a benchmark measures.
type copyBuffers struct{}

const copyBufferBytes = 512 << 10

var freeCopyBuffers = sync.Pool{New: func() any { return new([copyBufferBytes]byte) }}

func (copyBuffers) Get() []byte  { return freeCopyBuffers.Get().(*[copyBufferBytes]byte)[:] }
func (copyBuffers) Put(b []byte) { freeCopyBuffers.Put((*[copyBufferBytes]byte)(b)) }

// admit holds a request for as long as the proxy stalls or delays it, and reports whether to forward it.
func (p *Proxy) admit(r *http.Request) bool {
	for {
		p.mu.Lock()
		latency, refuse, stalled := p.latency, p.refuse, p.stalled
		p.mu.Unlock()
		if stalled == nil {
			if !refuse {
				time.Sleep(latency)
			}
			return !refuse
		}
		select {
		case <-stalled:
		case <-r.Context().Done():
			return false
		}
	}
}

// Fault is what a proxy does to one request.
type Fault int

// The faults.
const (
	NoFault      Fault = iota
	Unavailable        // the proxy answers 503
	LostResponse       // the request takes effect, and its connection is closed
)

// Intercept has choose pick the fault of each request. It is called concurrently, and may block.
func (p *Proxy) Intercept(choose func(*http.Request) Fault) { p.interceptor.Store(&choose) }

func (p *Proxy) faultOf(r *http.Request) Fault {
	if choose := p.interceptor.Load(); choose != nil {
		return (*choose)(r)
	}
	return NoFault
}

// SetLatency delays each request by d.
func (p *Proxy) SetLatency(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.latency = d
}

// Stall holds new requests until Resume or Refuse. A small PUT may then land after its client has given up.
func (p *Proxy) Stall() { p.set(false, make(chan struct{})) }

// Refuse closes the connection of each new or stalled request, until Resume or Stall.
func (p *Proxy) Refuse() { p.set(true, nil) }

// Resume forwards requests again, the stalled ones too.
func (p *Proxy) Resume() { p.set(false, nil) }

func (p *Proxy) set(refuse bool, stalled chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stalled != nil {
		close(p.stalled)
	}
	p.refuse, p.stalled = refuse, stalled
}
