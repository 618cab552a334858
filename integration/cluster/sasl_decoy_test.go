package cluster

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/sasl"
)

// An initial user, `ottla user` and Kafka's tools each have their own kind of salt.
func TestTheFormOfASaltDoesNotGiveAUserAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSASLNode(t, nil)
		initial, java := regexp.MustCompile(`^[a-z2-7]{26}$`), regexp.MustCompile(`^(1[a-z0-9]{25}|[1-9a-z][a-z0-9]{21,24})$`)
		formOf := func(user string) string {
			c := n.dial()
			defer c.Close()
			c.handshake(1, sasl.ScramSHA512)
			fields := strings.Split(string(c.authenticate([]byte("n,,n="+user+",r=x")).SASLAuthBytes), ",")
			switch salt, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(fields[1], "s=")); {
			case err != nil:
				return err.Error()
			case initial.Match(salt):
				return "initial " + fields[2]
			case java.Match(salt):
				return "java " + fields[2]
			default:
				return fmt.Sprint(len(salt), " bytes ", fields[2])
			}
		}
		admin, known := n.loggedIn(asBob()), map[string]bool{formOf("bob"): true}
		// The second step changes a password, and not the number of users.
		for _, step := range [][]kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{{Name: "carol", Iterations: 4096, Salt: bytes.Repeat([]byte{0xfe}, 24)},
				{Name: "dave", Iterations: 4096, Salt: bytes.Repeat([]byte{0xfd}, 24)}},
			{{Name: "dave", Iterations: 8192, Salt: []byte("1c09x8k2m4n6p8q0r2s4t6u8v0")}},
		} {
			for _, u := range step {
				u.Mechanism, u.SaltedPassword = int8(sasl.SHA512), make([]byte, 64)
				admin.ask(0, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: append(step[:0:0], u)})
				known[formOf(u.Name)] = true
			}
			decoys := map[string]bool{}
			for i := range 60 {
				decoys[formOf(fmt.Sprint("nobody", i))] = true
			}
			if !maps.Equal(decoys, known) {
				t.Errorf("unknown users have %q, real ones %q", slices.Sorted(maps.Keys(decoys)), slices.Sorted(maps.Keys(known)))
			}
		}
		if len(known) != 3 {
			t.Errorf("the users have the forms %v", known)
		}
	})
}
