// Package source connects to the cluster that a mirror copies.
//
// The command line reads the operator's client properties and the files that they name, and Portable turns them
// into properties that stand alone. Those are stored in the metadata, so every broker can log in. NewClient
// accepts nothing else: a request cannot make a broker read a file or an environment variable, or post to a
// token endpoint that is not https or that the node's JVM options do not allow.
package source

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/jvm"
	"ottla/internal/base/login"
	"ottla/internal/meta/mirror/state"
)

// DialFunc has the shape of net.Dialer.DialContext.
type DialFunc = login.DialFunc

// Callers repeat their work anyway, so a request gives up early and its error reaches the status.
const (
	dialTimeout  = 4 * time.Second // including the TLS handshake
	retryTimeout = 6 * time.Second // leaves time for a second address after one that is silent
	retryBackoff = 100 * time.Millisecond
	retries      = 3
)

// NewClient returns a client that has not connected yet. A nil dial uses the real network. opts override the
// defaults.
func NewClient(s state.Source, dial DialFunc, opts ...kgo.Opt) (*kgo.Client, error) {
	if err := checkAddresses(s.Brokers); err != nil {
		return nil, err
	}
	javaOptions, _ := jvm.Options(os.Getenv) // the second result is meant for other programs
	settings, security, err := load(s.Properties, javaOptions)
	if err != nil {
		return nil, fmt.Errorf("the source's client properties are not usable: %w", err)
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	if dial, err = settings.Dialer(dial); err != nil {
		return nil, err
	}
	d := &dialer{connect: dial, seeds: s.Brokers}
	return kgo.NewClient(slices.Concat(security, []kgo.Opt{
		kgo.SeedBrokers(s.Brokers...), kgo.Dialer(d.dial), kgo.ClientID("ottla-mirror"),
		kgo.DisableClientMetrics(), kgo.DisableIdempotentWrite(),
		kgo.RequestRetries(retries + len(s.Brokers)), kgo.RetryTimeout(retryTimeout),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryBackoff }),
		kgo.AlwaysRetryEOF(), // a broker that is down behind a proxy hangs up, and the next one may answer
	}, opts)...)
}

// Patient is the option for a client whose request is not repeated. It leaves time to pass over four silent addresses.
func Patient(s state.Source) kgo.Opt {
	silent := min(max(len(s.Brokers)-1, 1), 4)
	return kgo.RetryTimeout(retryTimeout + time.Duration(silent-1)*dialTimeout)
}

func checkAddresses(addresses []string) error {
	if len(addresses) == 0 {
		return errors.New("the source has no address")
	}
	for _, address := range addresses {
		host, port, err := net.SplitHostPort(address)
		if n, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || host == "" || n == 0 {
			return fmt.Errorf("the source's address %.300q is not HOST:PORT", address)
		}
	}
	return nil
}

func load(properties map[string]string, javaOptions string) (login.Settings, []kgo.Opt, error) {
	if err := checkPortable(properties); err != nil {
		return login.Settings{}, nil, err
	}
	if len(properties) == 1 && strings.HasPrefix(properties["security.protocol"], "SASL_") { // as after a restore
		return login.Settings{}, nil, errors.New("the login is missing: give it with `ottla mirror alter --from-config`")
	}
	settings, err := login.FromProperties(properties)
	if err != nil {
		return login.Settings{}, nil, err
	}
	settings.JavaOptions = javaOptions
	opts, err := settings.Options()
	return settings, opts, err
}
