package httpserver

// This file accounts for the memory of bodies. Nothing in it waits, so requests cannot block each other.

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"sync"

	"ottla/internal/base/mem"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// readBytes bounds one read, and so what a request has in memory before it pays.
const readBytes = 32 << 10

var (
	// ErrNoMemory says that other requests hold the memory, so a retry may succeed.
	ErrNoMemory = errors.New("the node is busy with other large requests")
	// ErrOverShare says that a request needs more than Memory.PerRequest.
	ErrOverShare = errors.New("the request needs too much of the node's memory")
)

// Memory is an API's part of the memory budget. A request must leave free as much as its client's other requests
// hold, up to a quarter of Max. So a client with many requests is refused before the others are.
// Set Max and PerRequest before the first use.
type Memory struct {
	Max        int64
	PerRequest int64 // 0 means Max

	mu      sync.Mutex
	used    mem.Account
	clients map[Owner]int64 // only those that hold some
}

// Owner is whom a shared limit counts against: a user, or an address without a login.
type Owner struct {
	user    protocol.Principal
	address netip.Addr
}

// OwnerOf returns the Owner of a client's requests.
func OwnerOf(c audit.Client) Owner {
	if c.Principal == protocol.Anonymous || c.Principal == (protocol.Principal{}) {
		return Owner{address: c.Address.Addr()}
	}
	return Owner{user: c.Principal}
}

// Hold is the memory of one request. Its methods may be called from any goroutine.
type Hold struct {
	memory *Memory
	client Owner
	free   int64

	used, reserved int64 // under memory.mu; reserved = max(used - free, 0)
}

// Hold returns an empty Hold. Its first free bytes count as a part of the connection, so small requests always pass.
func (m *Memory) Hold(from audit.Client, free int) *Hold {
	return &Hold{memory: m, client: OwnerOf(from), free: int64(free)}
}

// Charge takes n more bytes, or none if it returns ErrNoMemory or ErrOverShare.
func (h *Hold) Charge(n int) error { return h.ChargeLeaving(n, 0) }

// ChargeLeaving is Charge that leaves spare bytes to other requests.
func (h *Hold) ChargeLeaving(n int, spare int64) error {
	h.memory.mu.Lock()
	defer h.memory.mu.Unlock()
	return h.grow(h.used+int64(n), spare)
}

// Resize is Charge for a request that replaces all it holds with n bytes.
func (h *Hold) Resize(n int) error {
	h.memory.mu.Lock()
	defer h.memory.mu.Unlock()
	return h.grow(int64(n), 0)
}

// Refund returns n bytes.
func (h *Hold) Refund(n int) {
	h.memory.mu.Lock()
	defer h.memory.mu.Unlock()
	h.set(h.used - int64(n))
}

// Release returns all bytes. The Hold can be used again.
func (h *Hold) Release() {
	h.memory.mu.Lock()
	defer h.memory.mu.Unlock()
	h.set(0)
}

// grow and set need memory.mu.
func (h *Hold) grow(used, spare int64) error {
	m := h.memory
	if more := used - h.free - h.reserved; more > 0 {
		if m.PerRequest > 0 && used > m.PerRequest {
			return ErrOverShare
		}
		limit := m.Max // a request that is alone also passes during a shortage
		if m.used.Held() > h.reserved {
			limit = m.used.Limit(m.Max)
		}
		spare = max(spare, min(m.clients[h.client]-h.reserved, m.Max/4))
		if m.used.Held()+more+spare > limit {
			return ErrNoMemory
		}
	}
	h.set(used)
	return nil
}

func (h *Hold) set(used int64) {
	m, more := h.memory, max(used-h.free, 0)-h.reserved
	h.used = used
	if more == 0 {
		return
	}
	h.reserved += more
	m.used.Add(more)
	if m.clients == nil {
		m.clients = map[Owner]int64{}
	}
	m.clients[h.client] += more
	if m.clients[h.client] == 0 {
		delete(m.clients, h.client)
	}
}

// Body reads a request's body and pays for it as it arrives, so a slow client, or one that only announces a large
// body, holds little. A read fails with the errors of Hold.Charge, or with an *http.MaxBytesError.
type Body struct {
	io.ReadCloser
	Hold   *Hold
	Copies int   // how often each byte will be in memory
	Limit  int64 // of the bytes since the last Restart
	// Relieve, if set, is called when memory is refused. It may return some, and the charge is tried once more.
	Relieve func()

	read int64
	err  error // the bytes of a refused read are lost, so all later reads fail too
}

// Restart applies the limit anew, to the next item of a stream.
func (b *Body) Restart() { b.read = 0 }

func (b *Body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	left := b.Limit - b.read
	n, err := b.ReadCloser.Read(p[:min(int64(len(p)), readBytes, max(left, 1))])
	b.read += int64(n)
	if b.read > b.Limit {
		b.err = &http.MaxBytesError{Limit: b.Limit}
		return 0, b.err
	}
	b.err = b.Hold.Charge(b.Copies * n)
	if b.err != nil && b.Relieve != nil {
		b.Relieve()
		b.err = b.Hold.Charge(b.Copies * n)
	}
	if b.err != nil {
		return 0, b.err
	}
	return n, err
}

// ReadAll returns the rest of the body as it was sent, and a Decoder for it. A decoded body has the limit and the
// cost of a plain one, and the bytes that were sent then count once.
func (b *Body) ReadAll(h http.Header) ([]byte, Decoder, error) {
	sent, err := io.ReadAll(b)
	paid := b.Copies * len(sent)
	reserve := func(n int) error {
		cost := len(sent) + b.Copies*n
		err := b.Hold.Charge(cost - paid)
		if err == nil {
			paid = cost
		}
		return err
	}
	return sent, Decoder{Header: h, Limit: int(b.Limit), Reserve: reserve}, err
}

// ReadText returns the rest of the body, decompressed and as UTF-8.
func (b *Body) ReadText(h http.Header) ([]byte, error) {
	sent, decoder, err := b.ReadAll(h)
	if err != nil {
		return nil, err
	}
	return decoder.Decode(sent)
}

// ParseForm is r.ParseForm for a request with this body.
func (b *Body) ParseForm(r *http.Request) error {
	text, err := b.ReadText(r.Header)
	if err != nil {
		r.PostForm = url.Values{} // so that a later FormValue does not take the rest of the body for a form
		return err
	}
	text = bytes.TrimRight(text, "\r\n") // an editor's line end is not a part of the last value
	r.Body = io.NopCloser(bytes.NewReader(text))
	return r.ParseForm()
}
