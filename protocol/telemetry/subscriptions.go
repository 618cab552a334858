package telemetry

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/big"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/protocol"
	"ottla/protocol/config"
)

// defaultInterval is how often a client asks again when no subscription wants it sooner.
const defaultInterval = 5 * time.Minute

// Configs is the part of the metadata image that holds the subscriptions.
type Configs interface {
	Offset() protocol.Offset
	ConfigResources(config.Scope) []string
	Config(scope config.Scope, name string) map[string]string
}

// Client is the sender of a request.
type Client struct {
	Principal         protocol.Principal
	ID                string
	Software, Version string
	Address           netip.AddrPort
}

// subscriptions caches the parsed subscriptions of the newest image seen.
type subscriptions struct {
	offset  protocol.Offset
	raw     []map[string]string
	parsed  []config.Subscription
	version int // counts changes
}

func (s *subscriptions) refresh(from Configs) error {
	if from.Offset() <= s.offset {
		return nil
	}
	var raw []map[string]string
	for _, name := range from.ConfigResources(config.ClientMetrics) {
		raw = append(raw, from.Config(config.ClientMetrics, name))
	}
	if !slices.EqualFunc(raw, s.raw, maps.Equal) {
		parsed := make([]config.Subscription, len(raw))
		for i, configs := range raw {
			var err error
			if parsed[i], err = config.ParseSubscription(configs); err != nil {
				return fmt.Errorf("stored client metrics subscription: %w", err)
			}
		}
		s.raw, s.parsed = raw, parsed
		s.version++
	}
	s.offset = from.Offset()
	return nil
}

// Request is what the subscriptions together ask of one client.
type Request struct {
	ID       int32    // changes when the rest does
	Metrics  []string // prefixes of metric names; "*" alone is all of them
	Interval time.Duration
}

// selection is the subscriptions that match one client. It does not copy their lists of metrics,
// which would multiply them by the number of clients.
type selection struct {
	all     []config.Subscription // shared
	matched big.Int               // bit i stands for all[i]
}

func (s *subscriptions) selectFor(id InstanceID, c Client) *selection {
	properties := map[string]string{
		config.MatchInstanceID: id.String(), config.MatchClientID: c.ID,
		config.MatchSoftwareName: c.Software, config.MatchSoftwareVersion: c.Version,
		config.MatchSourceAddress: c.Address.Addr().String(), config.MatchSourcePort: strconv.Itoa(int(c.Address.Port())),
	}
	selected := &selection{all: s.parsed}
	for i, sub := range s.parsed {
		if sub.Matches(properties) {
			selected.matched.SetBit(&selected.matched, i, 1)
		}
	}
	return selected
}

// request merges the subscriptions: all of their metrics, at the shortest interval.
func (s *selection) request(id InstanceID) Request {
	r := Request{Interval: defaultInterval}
	for i, sub := range s.all {
		if s.matched.Bit(i) == 1 {
			r.Metrics, r.Interval = append(r.Metrics, sub.Metrics...), min(r.Interval, sub.Interval)
		}
	}
	slices.Sort(r.Metrics)
	if r.Metrics = slices.Compact(r.Metrics); slices.Contains(r.Metrics, "*") {
		r.Metrics = []string{"*"}
	}
	r.ID = int32(crc32.ChecksumIEEE(fmt.Appendf(id[:], "%q%d", r.Metrics, r.Interval)))
	return r
}

func (s *selection) wants(metric string) bool {
	covers := func(prefix string) bool { return prefix == "*" || strings.HasPrefix(metric, prefix) }
	for i, sub := range s.all {
		if s.matched.Bit(i) == 1 && slices.ContainsFunc(sub.Metrics, covers) {
			return true
		}
	}
	return false
}
