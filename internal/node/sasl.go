package node

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/sasl"
)

// openLogins opens the SASL servers of the given listeners.
func (n *Node) openLogins(ctx context.Context, listeners []sasl.Options) error {
	secret, auditLog := n.self.Secret(), n.host.Audit
	credentials := &imageCredentials{image: n.gate.image, hasSecret: !secret.IsZero() && !n.secretOptional}
	if credentials.hasSecret { // an optional secret may differ between nodes
		credentials.decoyKey = secret.DeriveKey("SCRAM salts of unknown users")
	}
	throttle, metrics := new(sasl.Throttle), sasl.NewMetrics(n.metrics.registry)
	var servers sasl.Servers
	for _, l := range listeners {
		l.Credentials, l.Throttle, l.Metrics = credentials, throttle, metrics
		l.UsesGroups = n.usesGroups
		l.OnFailure = func(f *sasl.Failure) {
			if f.Listener == "http" && f.Cause == marker.UnknownUser && credentials.current() == nil {
				return // there are no SCRAM users to check against yet, and the response asks the client to retry
			}
			auditLog.LoginFailed(audit.Client{Address: f.From, Listener: f.Listener}, f.Mechanism, f.User, f.Cause)
		}
		server, err := sasl.NewServer(ctx, l)
		if err != nil {
			servers.Close()
			return err
		}
		servers = append(servers, server)
	}
	n.security.logins = servers
	n.host.OnClose(feature.Closing(servers.Close))
	return nil
}

// usesGroups reports whether a principal may have the groups of its token, which nodes of 1.0 cannot receive.
// Until the node has metadata it may, or an early login would escape a Deny.
func (n *Node) usesGroups() bool {
	img := n.gate.image()
	return img == nil || img.ClusterID() == "" || img.KnowsGroups()
}

// imageCredentials is sasl.Credentials over the cluster's metadata.
type imageCredentials struct {
	image     func() *image.Image // returns nil before the metadata is opened
	hasSecret bool
	decoyKey  []byte

	mu      sync.Mutex
	version any // of the credentials that forms came from
	forms   map[sasl.ScramMechanism][]sasl.Form
}

// current returns the metadata, or nil if the node has none yet.
func (c *imageCredentials) current() *image.Image {
	if img := c.image(); img != nil && img.ClusterID() != "" {
		return img
	}
	return nil
}

// UseInitialUsers requires the cluster secret. Without it a login alone admits a node, and the
// password of an initial user that was deleted long ago would do so during every restart.
func (c *imageCredentials) UseInitialUsers() bool { return c.hasSecret && c.current() == nil }

func (c *imageCredentials) User(m sasl.ScramMechanism, name string) (sasl.Credential, bool) {
	img := c.current()
	if img == nil {
		return sasl.Credential{}, false
	}
	stored := img.ScramCredential(name, int8(m))
	if stored == nil {
		return sasl.Credential{}, false
	}
	return sasl.Credential{
		Salt: stored.Salt, StoredKey: stored.StoredKey, ServerKey: stored.ServerKey, Iterations: int(stored.Iterations),
	}, true
}

// Forms looks at the users again only when they have changed.
func (c *imageCredentials) Forms(m sasl.ScramMechanism) []sasl.Form {
	img := c.current()
	if img == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.version != img.ScramVersion() {
		users := map[sasl.ScramMechanism]map[sasl.Form]int{sasl.SHA256: {}, sasl.SHA512: {}}
		for _, stored := range img.ScramCredentials() {
			if byForm := users[sasl.ScramMechanism(stored.Mechanism)]; byForm != nil {
				byForm[sasl.FormOf(stored.Salt, int(stored.Iterations))]++
			}
		}
		c.version, c.forms = img.ScramVersion(), map[sasl.ScramMechanism][]sasl.Form{}
		for mechanism, byForm := range users {
			c.forms[mechanism] = sasl.CommonForms(byForm)
		}
	}
	return c.forms[m]
}

func (c *imageCredentials) Token(id string) (owner string, expires time.Time, ok bool) {
	img := c.current()
	if img == nil || img.DelegationToken(id) == nil {
		return "", time.Time{}, false
	}
	t := img.DelegationToken(id)
	owner, ok = strings.CutPrefix(t.Owner, "User:")
	return owner, time.UnixMilli(min(t.ExpiryTimestampMs, t.MaxTimestampMs)), ok
}

// DecoyKey includes the cluster id, which only a client that has logged in can ask for, because a
// cluster may have no secret.
func (c *imageCredentials) DecoyKey() []byte {
	if img := c.current(); img != nil {
		return append(slices.Clip(c.decoyKey), img.ClusterID()...)
	}
	return c.decoyKey
}

// runTokenSweep has expired delegation tokens removed while this node is the active controller.
// A token stops working when it expires, whether or not it has been removed.
func (n *Node) runTokenSweep() {
	if n.controller == nil || sasl.TokenKeyOf(n.Properties) == "" {
		return
	}
	interval := n.static().Millis("delegation.token.expiry.check.interval.ms")
	n.host.Run("delegation token sweep", func(ctx context.Context) error {
		for retry.Sleep(ctx, interval) {
			if img := n.controller.Image(); img.ControllerID() != n.id || img.DelegationTokenCount() == 0 {
				continue
			}
			n.controller.Submit(protocol.Itself, decide.NewSweepTokensRequest(), func(_ kmsg.Response, err error) {
				if err != nil {
					n.Logger.Info("could not remove expired delegation tokens: the next check tries again", "error", err)
				}
			})
		}
		return nil
	})
}
