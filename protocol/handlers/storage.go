package handlers

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/meta/private"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Tables is the part of Storage for Iceberg tables.
type Tables interface {
	// CheckTables gets the overrides that topics are to have, and calls done with the reasons to refuse some.
	CheckTables(overrides map[string]map[string]string, done func(refused map[string]error))
	// SaveTable and ViewTables are Save and View of *iceberg.Service.
	SaveTable(ctx context.Context, id protocol.TopicID) (held bool, err error)
	ViewTables(rights private.TableRights, question []byte, done func([]byte, error))
}

// Storage is a broker's object store. A method with done does not wait, and calls it once, within a limit of its own.
type Storage interface {
	Tables
	tieringSwitch
	// BackupMayPredate reports whether the backup may have a moment before a time.
	BackupMayPredate(time.Time) bool
	// Adopt makes sure that all brokers see the same object store, and records it as the cluster's. With
	// validateOnly it writes nothing. Unlike err, summary does not reveal the store's settings. A store
	// that has not answered within the given time has failed.
	Adopt(validateOnly bool, within time.Duration, done func(summary string, err error))
	// Ask answers the value of protocol.StorageCommandTag if command is set, else of
	// protocol.StorageStatusTag. It calls mayDescribe only before it returns.
	Ask(mayDescribe func(protocol.Resource) bool, request []byte, command bool, done func([]byte, error))
	// Superseded reports, from memory, whether another cluster has taken the store over.
	Superseded() bool
}

// submitWithStore has the controller decide req. Before the cluster's first tiered topic or table, the brokers
// check their store; if that fails, so do the topics that need it.
func (r *request) submitWithStore(req kmsg.Request, done func(kmsg.Response, error)) {
	if r.submitSwitchOff(req, done) {
		return
	}
	controller, caller := r.guardTables(r.guardedController(false), req), r.caller()
	t, feature := findStoreUse(req, r.Settings().Bool(config.NewTopicsDiskless))
	if r.Storage == nil || t == nil || controller.Image().NeedsStore() {
		controller.Submit(caller, req, done)
		return
	}
	detailed := r.requesterOf(r.call).permits(protocol.OpDescribeConfigs, protocol.Cluster)
	disconnected := r.call.Conn.Disconnected()
	r.Storage.Adopt(t.validateOnly, storeCheckTime(req), func(cause string, err error) {
		select {
		case <-disconnected: // the client may have retried elsewhere and made later changes, which req would undo
			done(nil, kerr.RequestTimedOut)
			return
		default:
		}
		if err == nil {
			controller.Submit(caller, req, done)
			return
		}
		if detailed {
			cause = err.Error()
		}
		refusal := protocol.Errorf(kerr.InvalidConfig, "%s cannot be enabled: %s", feature, cause)
		if t.rest == nil {
			done(nil, refusal)
			return
		}
		controller.Submit(caller, t.rest, func(resp kmsg.Response, err error) {
			if err == nil {
				t.refuse(resp, protocol.ErrorCode(refusal), protocol.ErrorMessage(refusal))
			}
			done(resp, err)
		})
	})
}

// storeCheckTime is how long the check of the store may take, so that the client of req still waits to learn the cause
// of a failure.
func storeCheckTime(req kmsg.Request) time.Duration {
	patience := 10 * time.Second // of franz-go, for a request without a timeout of its own
	if create, ok := req.(*kmsg.CreateTopicsRequest); ok && create.TimeoutMillis > 0 {
		patience = time.Duration(create.TimeoutMillis) * time.Millisecond
	}
	return patience * 9 / 10
}

// tiering is a request that switches tiered storage or a table on for some topics.
type tiering struct {
	validateOnly bool
	rest         kmsg.Request // without those topics; nil if nothing is left
	// refuse adds those topics to the response to rest.
	refuse func(resp kmsg.Response, code int16, message *string)
}

// findStoreUse returns nil if nothing in req needs the object store. feature names what needs it.
func findStoreUse(req kmsg.Request, disklessByDefault bool) (t *tiering, feature string) {
	var tiers, tables, backup bool
	t = findTiering(req, disklessByDefault, func(of configResource, name string, value *string) bool {
		if enablesBackup(of, name, value) {
			backup = true
			return true
		}
		if value == nil || of.of != kmsg.ConfigResourceTypeTopic {
			return false
		}
		overrides := map[string]string{name: *value}
		tiered := config.Tiered(overrides) || config.Diskless(overrides)
		table := config.TableMode(overrides) != config.TableDisabled
		tiers, tables = tiers || tiered, tables || table
		return tiered || table
	})
	switch {
	case backup:
		return t, "The backup"
	case !tiers && !tables:
		return t, "Diskless topics (" + config.NewTopicsDiskless + ")"
	case tiers && tables:
		return t, "Tiered storage and Iceberg tables"
	case tables:
		return t, "Iceberg tables"
	}
	return t, "Tiered storage"
}

// findTiering returns nil if enables is false for all configs of req, and no topic becomes diskless by default.
func findTiering(
	req kmsg.Request, disklessByDefault bool, enables func(of configResource, name string, value *string) bool,
) *tiering {
	switch req := req.(type) {
	case *kmsg.CreateTopicsRequest:
		rest := *req
		return splitTiering(&rest, req.ValidateOnly, &rest.Topics, func(t kmsg.CreateTopicsRequestTopic) bool {
			return slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool {
				return enables(configResource{kmsg.ConfigResourceTypeTopic, t.Topic}, c.Name, c.Value)
			}) || disklessByDefault && takesDisklessDefault(t)
		}, func(resp *kmsg.CreateTopicsResponse, t kmsg.CreateTopicsRequestTopic, code int16, message *string) {
			o := kmsg.NewCreateTopicsResponseTopic()
			o.Topic, o.ErrorCode, o.ErrorMessage = t.Topic, code, message
			resp.Topics = append(resp.Topics, o)
		})
	case *kmsg.AlterConfigsRequest:
		type in = kmsg.AlterConfigsRequestResource
		rest := *req
		return splitTiering(&rest, req.ValidateOnly, &rest.Resources, func(r in) bool {
			of := configResource{r.ResourceType, r.ResourceName}
			return slices.ContainsFunc(r.Configs,
				func(c kmsg.AlterConfigsRequestResourceConfig) bool { return enables(of, c.Name, c.Value) })
		}, func(resp *kmsg.AlterConfigsResponse, r in, code int16, message *string) {
			o := kmsg.NewAlterConfigsResponseResource()
			o.ResourceType, o.ResourceName, o.ErrorCode, o.ErrorMessage = r.ResourceType, r.ResourceName, code, message
			resp.Resources = append(resp.Resources, o)
		})
	case *kmsg.IncrementalAlterConfigsRequest:
		type in = kmsg.IncrementalAlterConfigsRequestResource
		rest := *req
		return splitTiering(&rest, req.ValidateOnly, &rest.Resources, func(r in) bool {
			of := configResource{r.ResourceType, r.ResourceName}
			return slices.ContainsFunc(r.Configs,
				func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool { return enables(of, c.Name, c.Value) })
		}, func(resp *kmsg.IncrementalAlterConfigsResponse, r in, code int16, message *string) {
			o := kmsg.NewIncrementalAlterConfigsResponseResource()
			o.ResourceType, o.ResourceName, o.ErrorCode, o.ErrorMessage = r.ResourceType, r.ResourceName, code, message
			resp.Resources = append(resp.Resources, o)
		})
	}
	return nil
}

func takesDisklessDefault(t kmsg.CreateTopicsRequestTopic) bool {
	return !protocol.IsInternal(t.Topic) && !slices.ContainsFunc(t.Configs,
		func(c kmsg.CreateTopicsRequestTopicConfig) bool {
			return !config.DisklessByDefault(c.Name, nullable.OrEmpty(c.Value))
		})
}

// splitTiering takes the items that tier a topic out of the copy of a request, whose list is *items.
func splitTiering[In any, Resp kmsg.Response](
	rest kmsg.Request, validateOnly bool, items *[]In, tiers func(In) bool, refuse func(Resp, In, int16, *string),
) *tiering {
	all := *items
	if !slices.ContainsFunc(all, tiers) {
		return nil
	}
	if *items = slices.DeleteFunc(slices.Clone(all), tiers); len(*items) == 0 {
		rest = nil
	}
	return &tiering{validateOnly, rest, func(resp kmsg.Response, code int16, message *string) {
		for _, item := range all {
			if tiers(item) {
				refuse(resp.(Resp), item, code, message)
			}
		}
	}}
}

// tellTieredTopics answers protocol.TieredTopicsTag.
func tellTieredTopics(c *privateCall) (any, error) {
	var topics []string
	if !c.mayCluster(protocol.OpDescribe) {
		return topics, nil
	}
	if err := c.decode(&topics); err != nil {
		return nil, err
	}
	img := c.Controller.Image()
	return slices.DeleteFunc(topics, func(name string) bool {
		configs := img.Config(config.Topic, name)
		return !config.Tiered(configs) && config.TableMode(configs) == config.TableDisabled
	}), nil
}

func hasStorage(o *Options) bool { return o.Storage != nil }

// askStorage answers protocol.StorageStatusTag and protocol.StorageCommandTag.
func askStorage(c *privateCall) (any, error) {
	if isNode(c.call) { // the cluster's own decisions are not audited
		c.audited.what = ""
	}
	return answerLater(c, maxWait, func(done func([]byte, error)) {
		c.Storage.Ask(c.describeCheck(), c.keptBody(), c.kind.Tag == protocol.StorageCommandTag, done)
	}, asIs)
}
