package decide

// This file keeps all brokers of a cluster with tiered topics or tables on one object store. A broker asks the
// others which store they see, and records its id in the cluster-wide config ottla.storage.id. No topic
// can be tiered or have a table before that. From then on a registration must name the same id.

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// storeTag is a tagged field of BrokerRegistration and ControllerRegistration. In a refusal it is the id of
// the store that the broker must see, and in the next request the broker's word that it does.
const storeTag = 10_002

// noStoreSeen is the storeTag of a controller that is also a broker, and has not looked at its store.
const noStoreSeen = "-"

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
	"store, whatever the local retention. To keep them, leave it on and set `remote.log.copy.disable=true`. " +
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

func (d *decision) requireStore() error {
	if d.view.StorageID() == "" && !d.dry { // a broker adopts no store for a dry run
		return protocol.Errorf(kerr.InvalidConfig,
			"The brokers have not yet confirmed that they see the same object store. Run `ottla storage check`.")
	}
	return nil
}

// checkStoreChange checks the configs that a broker, or with an empty name the cluster, is to have.
func (d *decision) checkStoreChange(broker string, after map[string]string) error {
	id := after[config.StorageID]
	if broker != "" || id == d.view.StorageID() {
		return nil
	}
	if d.view.InheritedGeneration() == image.JournalUnread {
		return protocol.Errorf(kerr.InvalidRequest, "%s cannot change until a broker has started after the recovery.",
			config.StorageID)
	}
	if topic := d.view.FirstTieredTopic(); topic != "" {
		return protocol.Errorf(kerr.InvalidRequest, "%s cannot change while topics are tiered, such as %s.",
			config.StorageID, topic)
	}
	if d.tableCount() > 0 {
		return protocol.Errorf(kerr.InvalidRequest,
			"%s cannot change while the cluster has Iceberg tables. `ottla storage status` lists them.", config.StorageID)
	}
	if id == "" {
		return nil
	}
	return RequireLevel(d.view, record.LevelOfTiering, "An object store")
}

// admitStoreWriters lets the registered brokers write the store. Later ones are admitted as they register.
func (d *decision) admitStoreWriters() {
	var incarnations []protocol.ID
	for _, b := range d.view.Brokers() {
		incarnations = append(incarnations, b.Incarnation)
	}
	d.records = append(d.records, d.view.StoreWriterRecords(d.At, incarnations...)...)
}

// checkBrokerStore refuses a broker that has not said that it sees the store that the cluster needs, and
// tells it which store that is.
func (d *decision) checkBrokerStore(req *kmsg.BrokerRegistrationRequest, resp *kmsg.BrokerRegistrationResponse) error {
	id := d.view.StorageID()
	if d.view.InheritedGeneration() == image.JournalUnread {
		resp.UnknownTags.Set(inheritTag, []byte(id))
		return protocol.Errorf(kerr.InvalidRegistration, "The broker must read the journal in the object store %s.", id)
	}
	if tagValue(&req.UnknownTags, storeTag) == id || !d.view.NeedsStore() {
		return nil
	}
	resp.UnknownTags.Set(storeTag, []byte(id))
	return protocol.Errorf(kerr.InvalidRegistration, "The broker must see the object store %s.", id)
}

// checkControllerStore keeps a node out of the quorum until its broker can register. Otherwise it could
// become a voter and then exit. A controller that is not a broker sends no tag, and needs no store.
func (d *decision) checkControllerStore(
	req *kmsg.ControllerRegistrationRequest, resp *kmsg.ControllerRegistrationResponse, raftID uint64,
) error {
	id, seen := d.view.StorageID(), tagValue(&req.UnknownTags, storeTag)
	was := d.view.Controller(protocol.BrokerID(req.ControllerID))
	if seen == "" || seen == id || was != nil && was.RaftID == raftID || !d.view.NeedsStore() {
		return nil
	}
	resp.UnknownTags.Set(storeTag, []byte(id))
	return protocol.Errorf(kerr.InvalidRegistration, "The node's broker must see the object store %s.", id)
}

// StoreRequiredOfController is RequiredStore for the controller of a node that is also a broker.
func StoreRequiredOfController(resp *kmsg.ControllerRegistrationResponse) string {
	return tagValue(&resp.UnknownTags, storeTag)
}

// SetStoreSeenByController has a registration say that the node is also a broker, which sees the object
// store with this id, or with "" that it has not looked.
func SetStoreSeenByController(req *kmsg.ControllerRegistrationRequest, id string) {
	req.UnknownTags.Set(storeTag, []byte(cmp.Or(id, noStoreSeen)))
}

// RequiredStore returns the id of the object store for whose sake a registration was refused, or "".
func RequiredStore(resp *kmsg.BrokerRegistrationResponse) string {
	return tagValue(&resp.UnknownTags, storeTag)
}

// SetSeenStore has a registration say that the broker sees the object store with this id.
func SetSeenStore(req *kmsg.BrokerRegistrationRequest, id string) {
	req.UnknownTags.Set(storeTag, []byte(id))
}

func tagValue(tags *kmsg.Tags, wanted uint32) (value string) {
	tags.Each(func(tag uint32, b []byte) {
		if tag == wanted {
			value = string(b)
		}
	})
	return value
}
