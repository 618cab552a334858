package push

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"

	"ottla/internal/meta/endpoint"
	"ottla/protocol/config"
)

// The resolver and the dialler are fakes, so nothing here reaches a network.
func TestOnlyAllowedAddressesAreDialled(t *testing.T) {
	for _, c := range []struct{ allow, destination, resolved, dialled string }{
		{"", "a.test:80", "", ""},
		{"", "127.0.0.1:80", "", ""},
		{"b.test", "a.test:80", "", ""},
		{"a.test:443", "a.test:80", "", ""},
		{"*.a.test", "a.test:80", "", ""},
		{"*.a.test", "xa.test:80", "", ""},
		{"*.a.test", "x.A.test.:80", "192.0.2.1", "192.0.2.1:80"},
		{"a.test", "a.test:80", "10.0.0.1 ::ffff:192.0.2.1 2001:db8::1", "192.0.2.1:80 [2001:db8::1]:80"},
		{"a.test,0.0.0.0/0,::/0", "a.test:80", "127.0.0.1 ::1 ::ffff:127.0.0.1 169.254.1.1 fe80::1 fd00::1 " +
			"172.16.0.1 192.168.0.1 100.64.0.1 0.0.0.0 :: ::a00:1 64:ff9b::a00:1 2002:a00:1:: 224.0.0.1", ""},
		{"a.test,fe80::/10", "a.test:80", "fe80::1%eth0 2001:db8::1%eth0", ""},
		{"a.test, 10.0.0.0/8", "a.test:80", "10.0.0.1 127.0.0.1", "10.0.0.1:80"},
		{"a.test,10.0.0.0/8:81", "a.test:80", "10.0.0.1", ""},
		{"10.1.0.0/16:80", "a.test:80", "10.0.0.1 10.1.0.1 192.0.2.1", "10.1.0.1:80"},
		{"10.0.0.1", "[::ffff:10.0.0.1]:80", "", "10.0.0.1:80"},
		{"[fd00::/8]:80", "[fd00::1]:80", "", "[fd00::1]:80"},
		{"fd00::/8,100.64.0.0/10", "a.test:80", "fd00:ec2::254 fd20:ce::254 100.100.100.200", ""},
		{"::1", "[::1]:80", "", "[::1]:80"},
		{"0.0.0.0/0", "192.0.2.1:80", "", "192.0.2.1:80"},
	} {
		list, err := endpoint.ParseAllowList(c.allow)
		if err != nil {
			t.Fatal(err)
		}
		var dialled []string
		network := Network{
			Resolve: func(context.Context, string, string) (found []netip.Addr, _ error) {
				for a := range strings.FieldsSeq(c.resolved) {
					found = append(found, netip.MustParseAddr(a))
				}
				if found == nil {
					t.Errorf("%+v: the host was resolved", c)
				}
				return found, nil
			},
			Dial: func(_ context.Context, _, address string) (net.Conn, error) {
				dialled = append(dialled, address)
				return nil, net.ErrClosed
			},
		}
		_, err = guard{network, list}.dial(t.Context(), "tcp", c.destination)
		if strings.Join(dialled, " ") != c.dialled || errors.Is(err, errRefused) != (c.dialled == "") {
			t.Errorf("%+v: dialled %v: %v", c, dialled, err)
		}
	}
}

func TestBadConfigsAreRefusedWithoutShowingCredentials(t *testing.T) {
	for d, values := range map[*config.Definition][]string{
		config.Lookup(config.Group, config.PushURL): {"", "a.test/hush", "ftp://a.test/hush", "http:///hush",
			"http://a.test:0/hush", "http://u:hush@a.test/%zz", "http://[fe80::1%25hush]", "http://127.1/hush",
			"http://a.test/?hush hush", "http://ä.test/hush"},
		config.Lookup(config.Group, config.PushSecret): {"", "hush", "whsec_hush", strings.Repeat(testSecret+" ", 5)},
		config.Lookup(config.Broker, "ottla.push.allow"): {"*", "http://a.test", "a.test:0", "10.0.0.0/33", "10.0.0",
			"a.test b.test", "fe80::1%eth0", "::ffff:10.0.0.1", ":80"},
	} {
		for _, value := range values {
			if err := d.Validate(value); err == nil || strings.Contains(err.Error(), "hush") {
				t.Errorf("%s=%s: %v", d.Name, value, err)
			}
		}
		if config.MayBeSecret(d.Scope, d.Name) != (d.Scope == config.Group) {
			t.Errorf("dumps treat %s wrongly", d.Name)
		}
	}
}
