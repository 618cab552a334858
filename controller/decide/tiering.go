package decide

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkTiering checks the tiered storage settings among the overrides that a topic is to have.
// The limits of retention and copy lag are checked against this node's defaults, as in Kafka. A broker
// with other defaults loses nothing by them: no record leaves its log before it is tiered or expired.
func (d *decision) checkTiering(topic string, overrides map[string]string) error {
	wasTiered := config.Tiered(d.view.Config(config.Topic, topic))
	v := d.broker()
	v.Override = overrides
	if err := d.checkDiskless(topic, v); err != nil {
		return err
	}
	if config.Tiered(overrides) && !wasTiered {
		if err := d.mayTier(topic); err != nil {
			return err
		}
	}
	if wasTiered && !config.Tiered(overrides) {
		if err := d.maySwitchOff(topic, v); err != nil {
			return err
		}
	}
	if err := config.ValidateTiering(v); err != nil {
		return kind(kerr.InvalidConfig, err)
	}
	return nil
}

// nextActivation skips the activations that a recovery may have forgotten. Otherwise the topic could continue such
// an entry of the catalog, and delete its objects up to a log start offset that rose while it counted as untiered.
func (d *decision) nextActivation(topic string) int32 {
	n := d.view.TieringActivations(topic)
	for _, p := range d.view.Topic(topic).Partitions {
		n = max(n, int32(p.LeaderEpoch-image.EpochGap/2))
	}
	return n + 1
}

const compactedLoss = "Switching tiered storage off deletes every record that has been compacted in the object " +
	"store, whatever the local retention. To keep them, leave it on. " +
	"To accept the loss, first set `cleanup.policy=delete`."

// maySwitchOff checks that the operator accepts what switching tiering off deletes. The cleanup.policy
// counts as it is before the request, and on each broker that has a replica.
func (d *decision) maySwitchOff(topic string, after config.Values) error {
	t := d.view.Topic(topic)
	if t == nil { // checkResource refuses it
		return nil
	}
	shared := d.settings(t)
	// An empty policy may stand in for compact: see missedDefaults.
	if shared.Static = nil; config.Compacted(shared) || len(shared.List("cleanup.policy")) == 0 {
		return protocol.Errorf(kerr.InvalidConfig, compactedLoss)
	}
	for _, b := range d.view.Brokers() {
		hasReplica := func(p image.Partition) bool { return slices.Contains(p.Replicas, b.ID) }
		if config.Compacted(d.policyOn(b.ID, t)) && slices.ContainsFunc(t.Partitions, hasReplica) {
			return protocol.Errorf(kerr.InvalidConfig, "The log.cleanup.policy of broker %d includes compact, or is "+
				"not known because the controller has not heard from that broker; if it is down, start it. "+compactedLoss,
				b.ID)
		}
	}
	if config.TableMode(after.Override) != config.TableDisabled { // only the leaders know what the table lacks
		return protocol.Errorf(kerr.InvalidConfig, "Switching tiered storage off may delete records that the topic's "+
			"Iceberg table lacks. Stop the uploads with `remote.log.copy.disable=true`, run `ottla storage flush %s`, "+
			"and then add `%s=disabled` to this request. When you set the mode again, the table goes on where it was.",
			topic, config.IcebergMode)
	}
	if !after.Bool("remote.log.delete.on.disable") {
		return protocol.Errorf(kerr.InvalidConfig, "Switching tiered storage off deletes the records that are only "+
			"in the object store. To keep them readable, set `remote.storage.enable=true,remote.log.copy.disable=true`. "+
			"To delete them, set `remote.storage.enable=false,remote.log.delete.on.disable=true`.")
	}
	return requireAllInSync(t)
}

// requireAllInSync refuses to switch tiering off while a replica may have missed the offset on which the others have
// agreed. If it began above that offset, it would delete the records in between as soon as it leads.
func requireAllInSync(t *image.Topic) error {
	for n := range t.Partitions {
		p := &t.Partitions[n]
		for _, id := range p.Replicas {
			if !slices.Contains(p.ISR, id) {
				return protocol.Errorf(kerr.InvalidConfig, "Tiered storage can be switched off only while all replicas "+
					"are in sync, and that of %s-%d on broker %d is not. Wait until it is, or remove it with "+
					"`ottla topic alter --replication-factor` or `ottla cluster decommission`.", t.Name, n, id)
			}
		}
	}
	return nil
}

var compactSettings = map[string]string{"log.cleanup.policy": "compact"}

// policyOn returns the layers from which a broker takes the cleanup.policy of t. The properties of
// another node are known only from its heartbeats, and count as compact until it has sent one.
func (d *decision) policyOn(id protocol.BrokerID, t *image.Topic) config.Values {
	v := d.settings(t)
	v.DynamicBroker = d.view.Config(config.Broker, strconv.Itoa(int(id)))
	if id != d.view.ControllerID() {
		if v.Static = nil; d.MayCompact != nil && d.MayCompact(id) {
			v.Static = compactSettings
		}
	}
	return v
}

func (d *decision) mayTier(topic string) error {
	switch {
	case !d.broker().Bool("remote.log.storage.system.enable"):
		return protocol.Errorf(kerr.InvalidConfig,
			"Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.")
	case protocol.IsInternal(topic):
		return protocol.Errorf(kerr.InvalidConfig, "The internal topic %s cannot be tiered.", topic)
	case d.view.Topic(protocol.CatalogTopic) != nil && d.view.Catalog() == nil:
		return errCatalogNameTaken
	}
	if err := RequireLevel(d.view, record.LevelOfTiering, "Tiered storage"); err != nil {
		return err
	}
	return d.requireStore()
}

// fenceTieredFollowers raises the leader epochs of a topic whose tiering is switched off. A follower with outdated
// metadata could otherwise give up local records for the objects of a later activation. When it then applied the
// switch, it would take those records for deleted, and as a leader delete their objects.
func (d *decision) fenceTieredFollowers(t *image.Topic) {
	for n := range t.Partitions {
		d.raiseLeaderEpoch(t, n)
	}
	// A topic that was created as tiered has no count yet. Brokers tell by the count that former replicas may be outdated.
	d.records = append(d.records, d.view.TieringActivationRecords(t.Name, max(1, d.view.TieringActivations(t.Name)))...)
}
