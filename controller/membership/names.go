package membership

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"ottla/protocol/client"
)

// This file dials nodes whose name still resolves to an old IP address; see "Stale DNS" in DESIGN.md.

const (
	// staleDNSTime is how long a node announces its IP address, and how long others use it.
	staleDNSTime = time.Minute
	// dnsHeadStart is how long a dial by name runs alone.
	dnsHeadStart    = 250 * time.Millisecond
	maxAnnouncedIPs = 1024
)

// announcedIP is where the node behind an advertised address has said that it is.
type announcedIP struct {
	ip        netip.Addr
	firstHand bool // the announcement came from that node itself
	at        time.Time
}

// nameDialer dials by name, and falls back on announced IP addresses. It is safe for concurrent use.
type nameDialer struct {
	dial client.DialFunc

	mu      sync.Mutex
	ips     map[string]announcedIP // by advertised HOST:PORT
	changed chan struct{}          // closed and replaced by learn
}

func newNameDialer(dial client.DialFunc) *nameDialer {
	return &nameDialer{dial: dial, ips: map[string]announcedIP{}, changed: make(chan struct{})}
}

func (d *nameDialer) learn(address string, ip netip.Addr, firstHand bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expireLocked()
	old, known := d.ips[address]
	if (old.firstHand && !firstHand) || (!known && len(d.ips) >= maxAnnouncedIPs) {
		return
	}
	d.ips[address] = announcedIP{ip: ip, firstHand: firstHand, at: time.Now()}
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *nameDialer) expireLocked() {
	maps.DeleteFunc(d.ips, func(_ string, a announcedIP) bool { return time.Since(a.at) >= staleDNSTime })
}

// announced returns the current announcements, and a channel that the next one closes.
func (d *nameDialer) announced() (map[string]announcedIP, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expireLocked()
	return maps.Clone(d.ips), d.changed
}

// answersElsewhere reports whether a dial by name reaches a listener at an IP address other than ip.
func (d *nameDialer) answersElsewhere(ctx context.Context, address string, ip netip.Addr) bool {
	nc, err := d.dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer nc.Close()
	reached, err := netip.ParseAddrPort(nc.RemoteAddr().String())
	return err != nil || reached.Addr().Unmap() != ip
}

// isDNSName reports whether the IP address behind a host can change.
func isDNSName(host string) bool { return host != placeholderHost && net.ParseIP(host) == nil }

// Dial is a client.DialFunc. If both ways fail, the error is that of the dial by name.
func (d *nameDialer) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, err := SplitAddress(address)
	if err != nil || !isDNSName(host) {
		return d.dial(ctx, network, address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	nameFailed, fallback := make(chan struct{}), make(chan net.Conn)
	go func() {
		nc := d.dialAnnounced(ctx, network, address, port, nameFailed)
		if nc != nil {
			cancel()
		}
		fallback <- nc
	}()
	byName, err := d.dial(ctx, network, address)
	if err == nil {
		cancel()
	} else {
		close(nameFailed)
	}
	byIP := <-fallback
	switch {
	case byIP == nil:
		return byName, err
	case err != nil:
		return byIP, nil
	}
	_ = byIP.Close() // nothing was sent on it
	return byName, nil
}

// dialAnnounced tries each IP address that is announced while the dial by name lasts. It returns nil
// if none answers.
func (d *nameDialer) dialAnnounced(
	ctx context.Context, network, address string, port uint16, nameFailed <-chan struct{},
) net.Conn {
	select {
	case <-time.After(dnsHeadStart):
	case <-nameFailed:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		ips, changed := d.announced()
		if a, ok := ips[address]; ok {
			attempt, cancel := context.WithTimeout(ctx, time.Second) // the node may have moved again
			nc, err := d.dial(attempt, network, hostPort(a.ip.String(), port))
			cancel()
			if err == nil {
				return nc
			}
		}
		select {
		case <-changed:
		case <-nameFailed:
			return nil
		case <-ctx.Done():
		}
	}
	return nil
}
