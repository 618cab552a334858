package importer_test

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/config"
)

func (e encoder) int64(v int64) encoder { return binary.BigEndian.AppendUint64(e, uint64(v)) }

// allow adds an ACL that allows an operation on a literal resource.
func (k *kafka) allow(principal, host string, op protocol.Operation, on protocol.Resource) {
	id := protocol.ID{byte(k.records + 1)}
	k.add(record(18, 0).id(id).bytes(byte(on.Type)).string(on.Name).bytes(3).string(principal).string(host).
		bytes(byte(op), 3, 0))
}

func (k *kafka) quota(kind, name, key string, value float64) {
	k.add(record(14, 0).bytes(2).string(kind).string(name).bytes(0).string(key).int64(int64(math.Float64bits(value))).
		bytes(0, 0))
}

// register adds the node's registration, with one listener.
func (k *kafka) register(listener string, securityProtocol byte) {
	k.add(record(0, 0).int32(1).id(protocol.ID{1}).int64(1).
		bytes(2).string(listener).string("host").bytes(0, 1, 0, securityProtocol, 0))
}

func TestACLsUsersTokensAndQuotasAreImported(t *testing.T) {
	k := newKafka(t)
	k.topic("open", nil)
	k.topic("closed", nil)
	k.allow("User:*", "127.0.0.0/8", protocol.OpRead, protocol.Resource{Type: protocol.ResourceTopic, Name: "open"})
	k.allow("User:*", "*", protocol.OpAll, protocol.Cluster)
	k.add(record(11, 0).string("alice").bytes(2).string("salt").string("stored").string("server").int32(8192).bytes(0))
	k.add(record(10, 0).string("User:a").string("User:b").bytes(1).int64(1).int64(farAhead).int64(farAhead).
		string("id").bytes(0))
	k.quota("user", "alice", "producer_byte_rate", 1000)
	k.quota("ip", "host.example", "connection_creation_rate", 1)
	done := k.imported()
	want := map[string]int{"ACLs": 2, "SCRAM credentials": 1, "delegation tokens": 1, "client quotas": 1}
	if !maps.Equal(done.Access, want) || len(done.NotImported) > 0 {
		t.Errorf("imported %v, not imported %v", done.Access, done.NotImported)
	}
	wantLine(t, done.Ignored, `connection_creation_rate of ip "host.example"`)

	ctx, admin := context.Background(), kadm.NewClient(k.serve(done.Properties).client)
	topics, err := admin.ListTopics(ctx, "open")
	if err != nil || topics["open"].Err != nil {
		t.Errorf("the allowed topic: %v, %v", err, topics)
	}
	if _, err := admin.ListTopics(ctx, "closed"); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a topic without an ACL: %v", err)
	}
	quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil || len(quotas) != 1 || quotas[0].Values[0].Value != 1000 {
		t.Errorf("quotas: %v, %v", quotas, err)
	}
	users, err := admin.DescribeUserSCRAMs(ctx)
	if info := users["alice"].CredInfos; err != nil || len(info) != 1 || info[0].Iterations != 8192 {
		t.Errorf("users: %v, %v", users, err)
	}
}

func TestAnACLThatCannotBeImportedIsALoss(t *testing.T) {
	for want, add := range map[string]func(*kafka){
		"cannot be decoded":     func(k *kafka) { k.add(record(18, 0).id(protocol.ID{1})) },
		"is not valid in ottla": func(k *kafka) { k.allow("alice", "*", protocol.OpAll, protocol.Cluster) },
	} {
		k := newKafka(t)
		k.topic("a", nil)
		add(k)
		k.forced(want)
	}
}

func TestListenersAndTheirSecurityAreCarriedOverInAFile(t *testing.T) {
	k := newKafka(t)
	k.topic("a", nil)
	k.register("OUTSIDE", 3)
	want := settings{
		"listeners": "OUTSIDE://10.0.0.1:9093", "listener.security.protocol.map": "OUTSIDE:SASL_SSL",
		"inter.broker.listener.name": "OUTSIDE", "authorizer.class.name": config.StandardAuthorizer,
		"super.users": "User:admin;User:CN=a,O=b", "ssl.keystore.key": " line 1\nline\\2\té",
	}
	k.options.Properties = maps.Clone(want)
	maps.Copy(k.options.Properties, settings{
		"listeners": "OUTSIDE://10.0.0.1:9093, CONTROLLER://:9094", "controller.listener.names": "CONTROLLER",
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,OUTSIDE:SASL_SSL", "ssl.key.password": "old",
		"listener.name.controller.ssl.client.auth": "required",
	})
	k.config(config.Broker, "1", "ssl.key.password", "new")
	want["ssl.key.password"] = "new"
	const renewed = "listener.name.outside.ssl.keystore.location"
	k.options.Properties[renewed], want[renewed] = "old.p12", "renewed.p12"
	k.config(config.Broker, "1", renewed, "renewed.p12")

	done := k.imported()
	if done.ConfigFile != filepath.Join(k.options.Data, "server.properties") || done.Listen != "" || !done.Secured {
		t.Fatalf("%+v", done)
	}
	if hasLine(done.Warnings, "access control") || hasLine(done.Warnings, "super.users") || len(done.Ignored) > 0 {
		t.Errorf("warnings %q, left out %q", done.Warnings, done.Ignored)
	}
	f, err := os.Open(done.ConfigFile)
	must(t, err)
	defer f.Close()
	if got, err := config.ParseProperties(f); err != nil || !maps.Equal(got, want) {
		t.Errorf("the file has %q, %v; want %q", got, err, want)
	}
	if info, err := f.Stat(); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file's mode: %v, %v", info.Mode(), err)
	}
}

func TestTheNodeListensOnLoopbackUnlessKafkasListenersAreKnown(t *testing.T) {
	plain := settings{"listeners": "PLAINTEXT://:9092"}
	for name, c := range map[string]struct {
		file    settings
		change  func(*kafka)
		warning string
	}{
		"no file":                {nil, func(k *kafka) { k.register("PLAINTEXT", 0) }, ""},
		"no listeners":           {settings{}, func(k *kafka) { k.register("PLAINTEXT", 0) }, ""},
		"a secured listener":     {nil, func(k *kafka) { k.register("OUTSIDE", 3) }, "listener OUTSIDE used SASL_SSL"},
		"another protocol":       {plain, func(k *kafka) { k.register("PLAINTEXT", 1) }, "listener PLAINTEXT used SSL"},
		"another listener":       {plain, func(k *kafka) { k.register("LOCAL", 0) }, "listener LOCAL used PLAINTEXT"},
		"an unknown authorizer":  {settings{"authorizer.class.name": "x.Y"}, func(*kafka) {}, "authorizer.class.name"},
		"ACLs but no authorizer": {plain, func(k *kafka) { k.allow("User:a", "*", protocol.OpAll, protocol.Cluster) }, "ACLs"},
	} {
		k := newKafka(t)
		k.topic("a", nil)
		k.options.Properties = c.file
		c.change(k)
		done := k.imported()
		if done.Listen != "127.0.0.1:9092" || done.ConfigFile != "" {
			t.Errorf("%s: listens on %q, with the file %q", name, done.Listen, done.ConfigFile)
		}
		if hasLine(done.Warnings, "access control", c.warning) != (c.warning != "") {
			t.Errorf("%s: warnings: %q", name, done.Warnings)
		}
		if enforced := done.Properties[config.AuthorizerClass] == config.StandardAuthorizer; enforced != (c.warning == "ACLs") {
			t.Errorf("%s: the node would start with %v", name, done.Properties)
		}
	}
}
