package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/base/tableconfig"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkTableMode lets only a reader of a topic switch its Iceberg table on, because that copies the records to where
// no ACL applies. mode is the new value of config.IcebergMode, or nil. Repeating a value changes nothing.
func (r *request) checkTableMode(of configResource, mode *string) error {
	if of.of != kmsg.ConfigResourceTypeTopic {
		return nil
	}
	next := config.TableMode(map[string]string{config.IcebergMode: nullable.OrEmpty(mode)})
	if next == config.TableDisabled || next == config.TableMode(r.Controller.Image().Config(config.Topic, of.name)) ||
		r.mayTopic(protocol.OpRead, of.name) {
		return nil
	}
	// For TOPIC_AUTHORIZATION_FAILED, tools would ask for the permission that the request usually needs.
	return protocol.Errorf(kerr.PolicyViolation, "Setting %s needs the permission Read on the topic, because "+
		"the table is a copy of its records that no ACL protects.", config.IcebergMode)
}

// checkTableChanges also lets only a user who may delete a topic's records expire more of its table's rows, which
// may be their only copy.
func (r *request) checkTableChanges(of configResource, changes map[string]*string) error {
	if value := changes[tableconfig.RetentionMs]; value != nil && of.of == kmsg.ConfigResourceTypeTopic {
		was := tableconfig.Of(r.Controller.Image().Config(config.Topic, of.name)).RetentionMs
		next := tableconfig.Of(map[string]string{tableconfig.RetentionMs: *value}).RetentionMs
		keepsLess := next >= 0 && (was < 0 || next < was)
		if keepsLess && !r.mayTopic(protocol.OpDelete, of.name) {
			return protocol.Errorf(kerr.PolicyViolation, "Lowering %s needs the permission Delete on the topic.",
				tableconfig.RetentionMs)
		}
	}
	return r.checkTableMode(of, changes[config.IcebergMode])
}

// checkNewTableMode is checkTableMode for a topic that is to be created.
func (r *request) checkNewTableMode(t *kmsg.CreateTopicsRequestTopic) error {
	for _, c := range t.Configs {
		if c.Name != config.IcebergMode {
			continue
		}
		if err := r.checkTableMode(configResource{kmsg.ConfigResourceTypeTopic, t.Topic}, c.Value); err != nil {
			return err
		}
	}
	return nil
}
