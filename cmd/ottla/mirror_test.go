package main

import (
	"cmp"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/mirroradmin"
)

func TestMirrorCommandsMoveATopic(t *testing.T) {
	t.Parallel()
	old, b := startBroker(t), startBroker(t)
	old.prints(t, "topic create orders taken")
	old.ottla(t, "1\n2\n", "produce", "orders")
	old.prints(t, "consume orders --group billing --count 1")
	b.prints(t, "topic create taken")

	create := "mirror create old --from " + old.address
	b.failsWith(t, "mirror create old", "missing the source")
	b.failsWith(t, create+" --dry-run", "taken")
	if out := b.failsWith(t, create+" -o json", "taken"); !strings.Contains(out, `"refused"`) {
		t.Error(out)
	}
	create += " --exclude-topics taken"
	b.prints(t, create+" --dry-run", "orders", "1 group", "nothing was changed")
	b.prints(t, "mirror list -o json", "[]")
	b.prints(t, create, "Created mirror old")
	b.failsWith(t, "mirror alter old", "nothing to change")
	b.prints(t, "mirror alter old --throttle 5MB")
	b.prints(t, "mirror status old --wait 1m", "--exclude-topics taken --throttle 5000000", "billing", "forward old`")
	b.prints(t, "topic describe orders taken -o json", `"mirror_state": "mirroring"`, `"mirror": null`)
	b.prints(t, "group explain billing", "Topic orders is mirrored")
	_, err := run(t.Context(), strings.NewReader("early\n"), "produce", "orders", "-b", b.address)
	if err == nil || !strings.Contains(err.Error(), "mirror old") {
		t.Errorf("a produce to a mirrored topic: %v", err)
	}
	b.failsWith(t, "mirror delete old", "--delete-topics")
	if out, err := run(t.Context(), nil, "__complete", "mirror", "promote", "-b", b.address, "old", ""); err != nil ||
		!strings.HasPrefix(out, "orders\n:") {
		t.Errorf("completion: %q, %v", out, err)
	}

	b.prints(t, "mirror forward old", "Forwarding orders")
	b.ottla(t, "3\n", "produce", "orders")
	b.prints(t, "mirror forward old orders --undo", "Mirroring orders")
	b.prints(t, "mirror promote old", "Promoted orders")
	b.prints(t, "cluster health --check", "all is well")

	old.ottla(t, "late\n", "produce", "orders")
	b.failsWith(t, "mirror status old --wait 0", "offsets 3 to 3")
	b.prints(t, "cluster health -o json", "mirror_diverged")
	b.failsWith(t, "mirror delete old", "offsets 3 to 3")
	b.prints(t, "mirror delete old --force")
	b.prints(t, "consume orders --group billing --exit-at-end", "2\n3\n")
}

func TestAMirrorsLoginIsNotSentToANewAddress(t *testing.T) {
	t.Parallel()
	old, b := startSecuredBroker(t), startBroker(t)
	old.admin("topic create orders")
	login := " --from-config " + filepath.Join(old.dir, "admin.properties")
	b.prints(t, "mirror create old --skip-acls"+login)
	b.failsWith(t, "mirror alter old --from "+old.address, "cannot alter mirror old")
	b.prints(t, "mirror alter old --from "+old.address+login)
	b.prints(t, "mirror status old --wait 1m", "--skip-acls", "caught up")
	b.prints(t, "mirror delete old --delete-topics")
	b.failsWith(t, "topic describe orders", "does not exist")
}

func TestAUserWithoutRightsOnTheClusterSeesOnlyThatATopicIsMirrored(t *testing.T) {
	t.Parallel()
	old, b := startBroker(t), startSecuredBroker(t)
	old.prints(t, "topic create orders hidden")
	b.admin("mirror create old --topics= --groups= --from " + old.address)
	u := newQueueUser(b, "alice", "describe topic/orders")
	u.says("topic describe orders", "mirroring")
	b.fails("alice describe cluster", b.as(u.name, u.password, "mirror status old")...)
	b.fails("alice alter cluster", b.as(u.name, u.password, "mirror promote old")...)

	settings, readErr := readClientProperties(filepath.Join(b.dir, "admin.properties"))
	settings.User, settings.Password = u.name, u.password
	opts, optsErr := settings.Options()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.address))...)
	if err := cmp.Or(readErr, optsErr, err); err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := mirroradmin.MirroredAmong(t.Context(), cl, []string{"hidden", "orders"}); len(got) != 1 {
		t.Errorf("alice sees %v", got)
	}
}
