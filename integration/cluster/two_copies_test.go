package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/apply"
)

// expectMinISR checks what DescribeConfigs says of a topic's min.insync.replicas.
func (c *cluster) expectMinISR(topic, value string, source kmsg.ConfigSource) {
	c.t.Helper()
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"min.insync.replicas"}},
	}}
	got := c.nodes[0].ask(c.t, req, 4).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0]
	if *got.Value != value || got.Source != source {
		c.t.Fatalf("%s has %s from %v, want %s from %v", topic, *got.Value, got.Source, value, source)
	}
}

func (c *cluster) createWithDefaults(topic string) {
	c.t.Helper()
	if _, err := c.nodes[0].admin(c.t).CreateTopic(c.t.Context(), -1, -1, nil, topic); err != nil {
		c.t.Fatal(err)
	}
}

// formBesideOneVoter starts node 1 with both roles, and the others as brokers, so that those can fail together.
func (c *cluster) formBesideOneVoter(afterFirst func()) {
	c.start(0, c.config(0))
	afterFirst()
	for i := 1; i < len(c.nodes); i++ {
		c.start(i, c.as("broker", i, c.address(0)))
	}
	c.awaitHealthy(0)
}

func TestThreeReplicasNeedTwoInSyncAndHealthNamesASingleCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.formBesideOneVoter(func() {
			c.createWithDefaults("grown")
			c.expectMinISR("grown", "1", kmsg.ConfigSourceDefaultConfig)
		})
		c.expectMinISR("grown", "2", kmsg.ConfigSourceDefaultConfig)
		c.createOn(0, "pair", 1, 2)
		c.createOn(0, "lax", 1, 2, 3)
		c.nodes[0].setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "lax", "min.insync.replicas", "1")

		c.stopAll(2)
		if said := c.health(0); !c.takesWrites(0, "grown") || strings.Contains(said, "acks=all") {
			t.Fatalf("with two nodes a write fails, or health says: %s", said)
		}
		c.stopAll(1)
		for topic, want := range map[string]bool{"grown": false, "pair": true, "lax": true} {
			if got := c.takesWrites(0, topic); got != want {
				t.Errorf("with one node, %s takes writes: %v", topic, got)
			}
		}
		c.awaitHealth(0, "acknowledged with one copy in lax, pair.")
		c.awaitHealth(0, "acks=all is refused in grown.")

		c.createOn(0, "raised", 1)
		var raise kadm.AlterPartitionAssignmentsReq
		raise.Assign("raised", 0, []int32{1, 2, 3})
		if _, err := c.nodes[0].admin(t).AlterPartitionAssignments(t.Context(), raise); err != nil {
			t.Fatal(err)
		}
		c.awaitHealth(0, "acknowledged with one copy in lax, pair, raised.")
	})
}

func TestEditedPropertiesChangeTheMinimumOfAllLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.formBesideOneVoter(func() {})
		c.createOn(0, "t", 1, 2, 3)
		c.stopAll(2)
		for _, value := range []string{"3", "2"} {
			c.stopAll(1)
			edited := c.as("broker", 1, c.address(0))
			edited.Properties["min.insync.replicas"] = value
			c.start(1, edited)
			time.Sleep(5 * time.Second)
			c.expectMinISR("t", value, kmsg.ConfigSourceStaticBrokerConfig)
			if got := c.takesWrites(0, "t"); got != (value == "2") {
				t.Errorf("with %s in the properties and two nodes, t takes writes: %v", value, got)
			}
		}
	})
}

func TestAnExportOfOneNodeDoesNotWeakenThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one := newCluster(t, 1)
		one.form()
		one.createWithDefaults("default")
		one.createOn(0, "chosen", 1)
		exported, _, err := apply.Export(t.Context(), one.nodes[0].client(t), "")
		if err != nil || strings.Contains(exported, "min.insync") || strings.Count(exported, "replication-factor") != 1 {
			t.Fatal(err, exported)
		}

		c := newCluster(t, 3)
		c.form()
		c.awaitHealthy(0)
		plan := func(text string) (string, error) {
			f, err := apply.Parse([]apply.Input{{Name: "file", Text: text}}, apply.Sources{})
			if err != nil {
				t.Fatal(err)
			}
			p, err := apply.NewPlan(t.Context(), c.nodes[0].client(t), f, apply.Options{})
			if err != nil {
				return "", err
			}
			return fmt.Sprint(p.Changes), nil
		}
		const (
			header, footer = "# Written by ottla export.\n", "# End of the export.\n"
			minISR, topics = "cluster: {min.insync.replicas: 1}\n", "topics: [{name: t, replication-factor: 1}]\n"
		)
		for text, want := range map[string]string{
			exported:                 "[create topic chosen: partitions=1, replication-factor=1 create topic default: partitions=1]",
			header + minISR + footer: "[]",
			minISR + footer:          "[change cluster configs: min.insync.replicas=1]",
			topics + footer:          "[create topic t: replication-factor=1]",
		} {
			if got, err := plan(text); err != nil || got != want {
				t.Errorf("%s plans %s (%v), want %s", text, got, err, want)
			}
		}
		if _, err := plan(header + topics + footer); err == nil || !strings.Contains(err.Error(), "may be a default") {
			t.Errorf("the factor in an export of an earlier release: %v", err)
		}
	})
}
