package decide

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	tieringConfig = "remote.storage.enable"
	// storageEpochPrincipal tells a StorageEpochRequest from other envelopes.
	storageEpochPrincipal = "storage-epoch"
)

// completeDiskless adds what log.diskless.enable and diskless.enable imply to the configs of a new topic.
func (d *decision) completeDiskless(topic string, configs map[string]string) {
	byDefault := d.broker().Bool(config.NewTopicsDiskless) && !protocol.IsInternal(topic)
	for name, value := range configs {
		byDefault = byDefault && config.DisklessByDefault(name, value)
	}
	if byDefault {
		configs[config.DisklessEnable] = "true"
	}
	if _, chosen := configs[tieringConfig]; config.Diskless(configs) && !chosen {
		configs[tieringConfig] = "true"
	}
}

// withImpliedTiering returns r, changed so that a topic which is, was or becomes diskless is tiered. A client that
// has never set remote.storage.enable need not know of it, so deleting that config has no effect. An explicit value
// is left to checkDiskless.
func (d *decision) withImpliedTiering(
	r *kmsg.IncrementalAlterConfigsRequestResource,
) *kmsg.IncrementalAlterConfigsRequestResource {
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	enables := func(c change) bool {
		return c.Op == kmsg.IncrementalAlterConfigOpSet && config.Diskless(map[string]string{c.Name: *c.Value})
	}
	explicit := func(c change) bool { return c.Name == tieringConfig && c.Op != kmsg.IncrementalAlterConfigOpDelete }
	if r.ResourceType != kmsg.ConfigResourceTypeTopic || slices.ContainsFunc(r.Configs, explicit) ||
		!d.view.HasPointers(r.ResourceName) && !slices.ContainsFunc(r.Configs, enables) {
		return r
	}
	if len(r.Configs) == 1 && r.Configs[0].Name == tieringConfig { // it must not succeed and do nothing
		return r
	}
	implied := *r
	implied.Configs = slices.DeleteFunc(slices.Clone(r.Configs), func(c change) bool { return c.Name == tieringConfig })
	implied.Configs = append(implied.Configs, change{Name: tieringConfig, Value: new("true")})
	return &implied
}

// checkDiskless checks diskless.enable against the other values that a topic is to have.
func (d *decision) checkDiskless(topic string, v config.Values) error {
	switch diskless := config.Diskless(v.Override); {
	case !config.Tiered(v.Override) && (diskless || d.view.HasPointers(topic)):
		return protocol.Errorf(kerr.InvalidConfig, "A topic that is or was diskless needs `%s=true`, because its "+
			"records are only in the object store. To keep new records out of the store, set "+
			"`%s=false,remote.log.copy.disable=true`.", tieringConfig, config.DisklessEnable)
	case !diskless:
		return nil
	case protocol.IsInternal(topic):
		return protocol.Errorf(kerr.InvalidConfig, "The internal topic %s cannot be diskless.", topic)
	case v.Bool("remote.log.copy.disable"):
		return protocol.Errorf(kerr.InvalidConfig, "A diskless topic writes to the object store, so it cannot have "+
			"`remote.log.copy.disable=true`.")
	}
	return RequireLevel(d.view, record.LevelOfDiskless, "A diskless topic")
}

// StorageEpochRequest returns the request that raises the storage epoch to epoch. Repeating it changes nothing. As
// with MirrorRequest, a client cannot make a broker pass one on.
func StorageEpochRequest(epoch int32) kmsg.Request {
	return &kmsg.EnvelopeRequest{
		RequestPrincipal: []byte(storageEpochPrincipal), RequestData: binary.BigEndian.AppendUint32(nil, uint32(epoch)),
	}
}

func (d *decision) raiseStorageEpoch(req *kmsg.EnvelopeRequest) (Outcome, error) {
	if len(req.RequestData) != 4 || d.view.StorageEpoch() == 0 {
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest,
			"The storage epoch is malformed, or the cluster has never had a diskless topic.")
	}
	d.records = append(d.records, d.view.StorageEpochRecords(int32(binary.BigEndian.Uint32(req.RequestData)))...)
	return d.outcome(req.ResponseKind(), false)
}
