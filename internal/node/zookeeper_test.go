package node

import (
	"log/slog"
	"strings"
	"testing"

	"ottla/controller/authz"
	"ottla/log/vfs"
)

func TestAuthorizersThatDecideByKafkasACLsAreEnforced(t *testing.T) {
	for lines, enforced := range map[string]bool{
		"kafka.security.authorizer.AclAuthorizer":                              true,
		"kafka.security.auth.SimpleAclAuthorizer":                              true,
		confluentAuthorizer:                                                    true,
		confluentAuthorizer + " | " + confluentProvidersKey + "=ZK_ACL":        true,
		confluentAuthorizer + " | " + confluentProvidersKey + "=ACL,CONFLUENT": false,
		"example.AclAuthorizer":                                                false,
	} {
		s, _, err := resolveLogged(Config{Properties: withLines(t, "", "authorizer.class.name="+lines)})
		if (err == nil) != enforced {
			t.Errorf("%s: got %v", lines, err)
		}
		if err != nil {
			continue
		}
		if got, err := authz.ParseSettings(s.Properties); err != nil || !got.Enabled {
			t.Errorf("%s: ACLs are not enforced: %v", lines, err)
		}
	}
}

func TestBrokersOfOneZooKeeperDoNotBecomeSeparateClustersSilently(t *testing.T) {
	const zooKeeper, warning = "zookeeper.connect=zk:2181 | ", "forms a cluster of its own"
	for _, c := range []struct{ lines, refusal, logged string }{
		{zooKeeper + "broker.id=1 | offsets.topic.replication.factor=1", "", warning},
		{zooKeeper + "broker.id=-1", "", warning},
		{zooKeeper + "broker.id=1001", "", warning},
		{zooKeeper + "broker.id=2", "the broker id 2", ""},
		{zooKeeper + "broker.id=2", "If this is the only broker, remove this setting", ""},
		{"zookeeper.connect= | broker.id=2", "", ""},
		{zooKeeper + "broker.id=103", "the broker id 103", ""},
		{zooKeeper + "broker.id=1 | default.replication.factor=3", "default.replication.factor=3", ""},
		{zooKeeper + "node.id=2 | process.roles=broker,controller", "", ""},
		{votersCommandKey + "=echo", "runs no commands", ""},
	} {
		var log strings.Builder
		n, err := Start(t.Context(), Config{Properties: withLines(t, "", c.lines), Listen: "127.0.0.1:0",
			FS: vfs.NewMem(), Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
		if err == nil {
			err = n.Close(t.Context())
		}
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) ||
			strings.Contains(log.String(), warning) != (c.logged != "") {
			t.Errorf("%s: got %v\n%s", c.lines, err, &log)
		}
	}
}

func TestNodeWithDataStartsDespiteZooKeeperSettings(t *testing.T) {
	disk := vfs.NewMem()
	for _, lines := range []string{"broker.id=2", "broker.id=2 | zookeeper.connect=zk:2181"} {
		n, err := Start(t.Context(), quietly(Config{Properties: withLines(t, "", lines), FS: disk}))
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
