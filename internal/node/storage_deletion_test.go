package node

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// fileNames lists the files below a directory.
func (c storageTestCluster) fileNames(dir string) (names []string) {
	entries, err := c.fs.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.Fatal(err)
	}
	for _, e := range entries {
		if name := path.Join(dir, e.Name()); e.IsDir() {
			names = append(names, c.fileNames(name)...)
		} else {
			names = append(names, name)
		}
	}
	return names
}

func TestDroppedObjectsLeaveTheStoreAfterARestartWithoutClients(t *testing.T) {
	set := func(c storageTestCluster, admin *kadm.Client, name, value string) {
		resp, err := admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "t")
		if err != nil || resp[0].Err != nil {
			c.Fatal(resp, err)
		}
	}
	for name, test := range map[string]struct {
		change func(storageTestCluster, *kadm.Client) error
		left   int // new objects
	}{
		"retention": {change: func(c storageTestCluster, admin *kadm.Client) error {
			set(c, admin, "retention.ms", "1000")
			return nil
		}},
		"DeleteRecords": {change: func(c storageTestCluster, admin *kadm.Client) error {
			_, err := admin.DeleteRecords(c.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})
			return err
		}},
		"topic deletion": {change: func(c storageTestCluster, admin *kadm.Client) error {
			_, err := admin.DeleteTopic(c.Context(), "t")
			c.turnTrashOff(admin)
			return err
		}},
		"compaction": {left: 1, change: func(c storageTestCluster, admin *kadm.Client) error {
			set(c, admin, "cleanup.policy", "compact")
			time.Sleep(15 * time.Second)
			return nil
		}},
		"off and on": {left: 1, change: func(c storageTestCluster, admin *kadm.Client) error {
			set(c, admin, "remote.log.delete.on.disable", "true")
			set(c, admin, "remote.storage.enable", "false")
			set(c, admin, "remote.storage.enable", "true")
			time.Sleep(5 * time.Second) // a stop during the new upload would leave an object that only the sweep finds
			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inStorageCluster(t, func(c storageTestCluster) {
				const objects = "/data0/ottla.objects/objects"
				n := c.start(0, "")
				if refusal := c.createTiered(); refusal != "" {
					c.Fatal(refusal)
				}
				cl, err := kgo.NewClient(kgo.SeedBrokers(lagHost(0)+":9092"), kgo.Dialer(c.network.Dial))
				if err != nil {
					c.Fatal(err)
				}
				defer cl.Close()
				admin := kadm.NewClient(cl)
				_, err = admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{
					{Name: "ottla.storage.upload.interval.ms", Value: new("1000")},
					{Name: "ottla.storage.delete.delay.ms", Value: new("20000")},
				})
				if err == nil {
					first, second := kgo.KeyStringRecord("k", "1"), kgo.KeyStringRecord("k", "2")
					first.Topic, second.Topic = "t", "t"
					err = cl.ProduceSync(c.Context(), first, second).FirstErr()
				}
				time.Sleep(5 * time.Second)
				before := c.fileNames(objects)
				if err != nil || len(before) != 1 {
					c.Fatal(before, err)
				}
				if err := test.change(c, admin); err != nil {
					c.Fatal(err)
				}
				cl.Close()
				c.stop(n)
				c.start(0, "")
				time.Sleep(50 * time.Second)
				if after := c.fileNames(objects); len(after) != test.left || slices.Contains(after, before[0]) {
					c.Errorf("the store had %v, and has %v", before, after)
				}
			})
		})
	}
}
