package node

import (
	"strings"
	"testing"

	"ottla/protocol"
)

// TestWhereTheControllersAre reads Kafka's ways of saying --join.
func TestWhereTheControllersAre(t *testing.T) {
	const both = "PLAINTEXT://h1:9092,CONTROLLER://h1:9093"
	for _, c := range []struct {
		name       string
		properties string // KEY=VALUE, separated by spaces; controller.listener.names is CONTROLLER
		join       string
		expect     int
		refused    string
	}{
		{name: "nothing"},
		{name: "Kafka's own file",
			properties: "listeners=PLAINTEXT://:9092,CONTROLLER://:9093 " +
				"controller.quorum.bootstrap.servers=localhost:9093"},
		{name: "one voter, this node",
			properties: "node.id=1 listeners=" + both + " controller.quorum.voters=1@h1:9093"},
		{name: "itself by name", properties: "listeners=" + both + " controller.quorum.bootstrap.servers=h1:9093"},
		{name: "a broker", properties: "process.roles=broker controller.quorum.bootstrap.servers=h1:9093,h2:9093",
			join: "h1:9093,h2:9093"},
		{name: "a broker on the host of its controller",
			properties: "process.roles=broker listeners=PLAINTEXT://localhost:9092 " +
				"controller.quorum.bootstrap.servers=localhost:9093",
			join: "localhost:9093"},
		{name: "a broker of fixed voters",
			properties: "process.roles=broker node.id=4 controller.quorum.voters=1@h1:9093,2@h2:9093,3@h3:9093",
			join:       "h1:9093,h2:9093,h3:9093"},
		{name: "a controller alone",
			properties: "process.roles=controller listeners=CONTROLLER://:9093 " +
				"controller.quorum.bootstrap.servers=localhost:9093"},
		{name: "fixed voters found together",
			properties: "process.roles=controller node.id=2 listeners=CONTROLLER://h2:9093 " +
				"controller.quorum.voters=1@h1:9093,2@h2:9093,3@h3:9093",
			join: "h1:9093,h2:9093,h3:9093", expect: 3},
		{name: "both roles, one listener",
			properties: "node.id=1 listeners=PLAINTEXT://h1:9092 " +
				"controller.quorum.voters=1@h1:9092,2@h2:9092,3@h3:9092",
			join: "h1:9092,h2:9092,h3:9092", expect: 3},
		{name: "a listener of the controllers' own",
			properties: "listeners=" + both + " controller.quorum.bootstrap.servers=h1:9093,h2:9093",
			join:       "h1:9093,h2:9093", expect: 2},
		{name: "bootstrap servers without this node",
			properties: "listeners=" + both + " controller.quorum.bootstrap.servers=h2:9093,h3:9093",
			join:       "h2:9093,h3:9093"},
		{name: "voters without an id", properties: "controller.quorum.voters=1@h1:9092,2@h2:9092",
			refused: "set node.id"},
		{name: "a controller that is no voter", properties: "node.id=4 controller.quorum.voters=1@h1:9092,2@h2:9092",
			refused: "does not name this node"},
		{name: "a voter that is no controller",
			properties: "process.roles=broker node.id=1 controller.quorum.voters=1@h1:9092,2@h2:9092",
			refused:    "names this node"},
		{name: "no such role", properties: "process.roles=voter", refused: "must be one of"},
	} {
		t.Run(c.name, func(t *testing.T) {
			properties := map[string]string{"controller.listener.names": "CONTROLLER"}
			for _, p := range strings.Fields(c.properties) {
				name, value, _ := strings.Cut(p, "=")
				properties[name] = value
			}
			s, err := quietly(Config{Properties: properties}).resolve()
			switch {
			case c.refused != "":
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("got %v, want %q in it", err, c.refused)
				}
			case err != nil:
				t.Error(err)
			case strings.Join(s.Join, ",") != c.join || s.BootstrapExpect != c.expect:
				t.Errorf("joins %v and expects %d, want %s and %d", s.Join, s.BootstrapExpect, c.join, c.expect)
			}
		})
	}
}

// TestListenerOfAControllerAlone: it is the controllers' in a Kafka file, which others leave alone.
func TestListenerOfAControllerAlone(t *testing.T) {
	properties := map[string]string{
		"process.roles": "controller", "controller.listener.names": "CONTROLLER",
		"listeners": "CONTROLLER://127.0.0.1:9093",
	}
	s, err := quietly(Config{Properties: properties}).resolve()
	if err != nil || s.Listen != "127.0.0.1:9093" || s.roles != protocol.RoleController {
		t.Fatal(s, err)
	}
	delete(properties, "process.roles")
	_, err = quietly(Config{Properties: properties}).resolve()
	if err == nil || !strings.Contains(err.Error(), "no listener for clients") {
		t.Error(err)
	}
}

// TestAControllerAlone founds a cluster, and serves what it needs no partitions for.
func TestAControllerAlone(t *testing.T) {
	data := t.TempDir()
	alone := Config{Data: data, Properties: map[string]string{"process.roles": "controller"}}
	for range 2 { // it starts again
		n := mustStart(t, alone)
		if img := n.metadata.Image(); len(img.Brokers()) != 0 || len(img.Controllers()) != 1 || n.replicas != nil ||
			n.groups != nil {
			t.Errorf("%d brokers, %d controllers", len(img.Brokers()), len(img.Controllers()))
		}
		mustClose(t, n)
	}
	n := mustStart(t, Config{Data: data}) // and becomes a broker as well
	defer mustClose(t, n)
	if len(n.metadata.Image().Brokers()) != 1 {
		t.Error("not registered as a broker")
	}
}
