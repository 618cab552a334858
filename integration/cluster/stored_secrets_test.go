package cluster

import (
	"bytes"
	"fmt"
	"log/slog"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

// contents returns the bytes of all files below dir.
func contents(t *testing.T, disk vfs.FS, dir string) (all []byte) {
	t.Helper()
	entries, err := disk.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			all = append(all, contents(t, disk, name)...)
			continue
		}
		f, err := disk.OpenReadOnly(name)
		if err != nil {
			t.Fatal(err)
		}
		size, err := f.Size()
		data := make([]byte, min(size, 1<<20)) // the rest of a preallocated file is empty
		if n, readErr := f.ReadAt(data, 0); err != nil || n < len(data) || f.Close() != nil {
			t.Fatal(name, err, readErr)
		}
		all = append(all, data...)
	}
	return all
}

var sealedValue = regexp.MustCompile(`\x00sealed\.1\.[A-Za-z0-9+/]{20}`)

// sealedValues returns the beginnings of the encrypted values on the disks, which must not have the texts.
func (s *mirrorSide) sealedValues(texts ...string) map[string]bool {
	s.t.Helper()
	synctest.Wait()
	found := map[string]bool{}
	for i, disk := range s.disks {
		all := contents(s.t, disk, "/data")
		for _, text := range texts {
			if bytes.Contains(all, []byte(text)) {
				s.t.Errorf("node %d has %q on its disk", i+1, text)
			}
		}
		for _, value := range sealedValue.FindAll(all, -1) {
			found[string(value)] = true
		}
	}
	return found
}

func (s *mirrorSide) expectNoneOf(old map[string]bool) {
	s.t.Helper()
	for value := range s.sealedValues() {
		if old[value] {
			s.t.Errorf("the disks still have %q", value)
		}
	}
}

// newLoginRig has a source that also listens with PLAIN, for the users "mirror" and "other".
func newLoginRig(t *testing.T, targetNodes int, target func(*mirrorSide, *ottla.Config)) *mirrorRig {
	return newMirrorRig(t, 1, targetNodes, func(r *mirrorRig) {
		r.target.configure = func(c *ottla.Config) { target(r.target, c) }
		r.source.configure = func(c *ottla.Config) {
			c.Properties = map[string]string{
				"listeners":               "PLAINTEXT://" + c.Listen + ",SASL_PLAINTEXT://" + r.source.host(0) + ":9095",
				"sasl.enabled.mechanisms": "PLAIN",
				"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain." +
					`PlainLoginModule required user_mirror="first-password" user_other="second-password";`,
			}
			c.Listen = ""
		}
	})
}

func (r *mirrorRig) login(user, password string) *state.Source {
	return &state.Source{Brokers: []string{r.source.host(0) + ":9095"}, Properties: map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": password,
	}}
}

func (r *mirrorRig) createWithLogin() {
	r.t.Helper()
	r.source.createTopic("t", 1)
	creation := r.creation(state.Settings{})
	creation.Source = r.login("mirror", "first-password")
	r.must(creation)
}

func (r *mirrorRig) expectCopying(from int) {
	r.t.Helper()
	r.source.fill(r.source.all, "t", from, from+1)
	r.awaitCaughtUp()
}

func TestStoredSecretsAreEncryptedAndLeaveTheDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newLoginRig(t, 4, func(s *mirrorSide, c *ottla.Config) {
			if c.Listen == s.address(3) {
				c.Properties = map[string]string{"process.roles": "broker"}
			}
		})
		r.createWithLogin()
		first := r.target.sealedValues("first-password")
		same(t, "encrypted values", len(first), 3)

		r.must(api.Request{Op: api.Alter, Source: r.login("other", "second-password")})
		time.Sleep(15 * time.Second)
		same(t, "encrypted values", len(r.target.sealedValues("first-password", "second-password")), 3)
		r.target.restart(0, 1, 2, 3)
		r.expectCopying(0)

		closeNode(t, r.target.nodes[2].Node)
		r.must(api.Request{Op: api.Delete, DeleteTopics: true})
		time.Sleep(15 * time.Second)
		r.target.start(2, r.target.nodeConfig(2))
		time.Sleep(15 * time.Second)
		same(t, "encrypted values", len(r.target.sealedValues("second-password")), 0)

		const pushSecret = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz"
		_, keySecret, err := accessadmin.CreateAccessKey(t.Context(), r.target.all.client(t), "app")
		if err != nil {
			t.Fatal(err)
		}
		r.target.nodes[0].setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "q", "ottla.push.secret", pushSecret)
		same(t, "encrypted values", len(r.target.sealedValues(keySecret, pushSecret)), 2)
	})
}

func TestStoredSecretsFollowTheClusterSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		secret, optional := testSecret, "true"
		r := newLoginRig(t, 1, func(_ *mirrorSide, c *ottla.Config) {
			c.Secret, c.Properties = secret, map[string]string{"ottla.cluster.secret.optional": optional}
		})
		r.createWithLogin()
		same(t, "encrypted values while nodes may lack the secret", len(r.target.sealedValues()), 0)

		optional = "false"
		r.target.restart(0)
		time.Sleep(15 * time.Second)
		old := r.target.sealedValues("first-password")
		same(t, "encrypted values", len(old), 3)

		secret = "another secret of the cluster"
		for i := range 2 {
			r.target.restart(0)
			time.Sleep(15 * time.Second)
			r.expectCopying(i)
		}
		same(t, "encrypted values", len(r.target.sealedValues("first-password", testSecret)), 3)
		r.target.expectNoneOf(old)
	})
}

// The nodes that join have never had the earlier secret, so they must not be sent what it has encrypted.
func TestNodesThatJoinRightAfterAChangeOfTheSecretCanReadTheStoredSecrets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		c.start(0, c.config(0))
		if _, _, err := accessadmin.CreateAccessKey(t.Context(), c.nodes[0].client(t), "app"); err != nil {
			t.Fatal(err)
		}
		closeNode(t, c.nodes[0].Node)

		var unreadable unreadableSecrets
		configs := map[int]ottla.Config{}
		for i := range c.nodes {
			config := c.config(i, c.address(0))
			config.Secret, config.Logger = "another secret of the cluster", unreadable.logger()
			if i == 0 {
				config.Join = nil
			} else if i == 3 {
				config.Properties = map[string]string{"process.roles": "broker"}
			}
			configs[i] = config
		}
		c.startAll(0, configs)
		time.Sleep(15 * time.Second)
		same(t, "nodes that cannot read the access key", unreadable.Load(), int32(0))
	})
}

// unreadableSecrets counts the nodes that report secrets which they cannot decrypt.
type unreadableSecrets struct{ atomic.Int32 }

func (u *unreadableSecrets) logger() *slog.Logger { return slog.New(slog.NewTextHandler(u, nil)) }

func (u *unreadableSecrets) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("encrypted with another cluster secret")) {
		u.Add(1)
	}
	return len(line), nil
}

func TestHealthNamesTheSecretsThatANodeCannotDecrypt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pushSecret, newSecret = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIz", "another secret of the cluster"
		secret := testSecret
		r := newLoginRig(t, 1, func(_ *mirrorSide, c *ottla.Config) { c.Secret = secret })
		setPushSecret := func() {
			r.target.nodes[0].setResourceConfigs(t, kmsg.ConfigResourceTypeGroupConfig, "q", "ottla.push.secret", pushSecret)
		}
		expect := func(names string) {
			t.Helper()
			synctest.Wait()
			seeds := admin.Seeds{Addresses: r.target.addresses(), Options: r.target.all.opts}
			findings, err := clusteradmin.CheckHealth(t.Context(), seeds)
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, f := range findings {
				if f.Kind == finding.SecretsUnreadable && !f.Notice {
					got, _, _ = strings.Cut(f.Message, ". Start the node once with the old secret")
				}
			}
			if names != "" {
				names = "node 1 cannot use what was encrypted with another cluster secret: " + names
			}
			same(t, "the finding", got, names)
		}
		r.createWithLogin()
		setPushSecret()
		var keys [2]string
		for i := range keys {
			var err error
			if keys[i], _, err = accessadmin.CreateAccessKey(t.Context(), r.target.all.client(t), "app"); err != nil {
				t.Fatal(err)
			}
		}
		slices.Sort(keys[:])
		expect("")

		if err := r.target.disks[0].Remove("/data/cluster.secret"); err != nil {
			t.Fatal(err)
		}
		secret = newSecret
		r.target.restart(0)
		expect(fmt.Sprintf(`access key %s, access key %s, ottla.push.secret of group "q", the login of mirror %q`,
			keys[0], keys[1], rigMirror))

		setPushSecret()
		r.must(api.Request{Op: api.Alter, Source: r.login("mirror", "first-password")})
		if err := accessadmin.DeleteAccessKey(t.Context(), r.target.all.client(t), keys[0]); err != nil {
			t.Fatal(err)
		}
		expect("access key " + keys[1])

		for _, secret = range []string{testSecret, newSecret} {
			r.target.restart(0)
			expect("")
		}
	})
}

// A deployment may generate a new secret for each start of a single node.
func TestANodeStartsAfterAThousandChangesOfTheSecret(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.config(0))
		if _, _, err := accessadmin.CreateAccessKey(t.Context(), c.nodes[0].client(t), "app"); err != nil {
			t.Fatal(err)
		}
		closeNode(t, c.nodes[0].Node)
		if err := checkpoint.WriteOldKeys(c.disks[0], "/data", make([]byte, 1024*64)); err != nil {
			t.Fatal(err)
		}
		var unreadable unreadableSecrets
		for _, secret := range []string{"another secret of the cluster", "a third secret of the cluster"} {
			config := c.config(0)
			config.Secret, config.Logger = secret, unreadable.logger()
			c.start(0, config)
			closeNode(t, c.nodes[0].Node)
		}
		same(t, "starts that cannot read the access key", unreadable.Load(), int32(0))
	})
}
