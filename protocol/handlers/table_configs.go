package handlers

// This file checks the configs of an Iceberg table against the topic's records and schemas, which the controller
// does not know.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/nullable"
	"ottla/internal/base/tableconfig"
	"ottla/protocol"
	"ottla/protocol/config"
)

// tableGuard submits a request without the topics that fail the check.
type tableGuard struct {
	Controller
	tables       Tables
	disconnected <-chan struct{}
}

func (r *request) guardTables(inner Controller, req kmsg.Request) Controller {
	if r.Storage == nil || len(tableOverrides(inner, req)) == 0 {
		return inner
	}
	return tableGuard{inner, r.Storage, r.call.Conn.Disconnected()}
}

// tableOverrides returns the configs that topics have after req, if it changes a table that needs the check.
func tableOverrides(c Controller, req kmsg.Request) map[string]map[string]string {
	topics := map[string]map[string]string{}
	findTiering(req, false, func(of configResource, name string, value *string) bool {
		ofTable := name == config.IcebergMode || slices.Contains(tableconfig.Names, name)
		if of.of != kmsg.ConfigResourceTypeTopic || !ofTable {
			return false
		}
		if topics[of.name] == nil {
			topics[of.name] = map[string]string{}
			if kmsg.Key(req.Key()) == kmsg.IncrementalAlterConfigs {
				maps.Copy(topics[of.name], c.Image().Config(config.Topic, of.name))
			}
		}
		topics[of.name][name] = nullable.OrEmpty(value)
		return false
	})
	maps.DeleteFunc(topics, func(topic string, overrides map[string]string) bool {
		exists := kmsg.Key(req.Key()) == kmsg.CreateTopics && c.Image().Topic(topic) != nil
		return exists || (overrides[tableconfig.Upsert] == "" && overrides[tableconfig.PartitionBy] == "")
	})
	return topics
}

func (g tableGuard) Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error)) {
	g.tables.CheckTables(tableOverrides(g.Controller, req), func(refused map[string]error) {
		select {
		case <-g.disconnected: // the client may have made later changes elsewhere, which req would undo
			done(nil, kerr.RequestTimedOut)
		default:
			g.submitExcept(by, req, refused, done)
		}
	})
}

func (g tableGuard) submitExcept(
	by protocol.Caller, req kmsg.Request, refused map[string]error, done func(kmsg.Response, error),
) {
	empty := req.ResponseKind()
	for _, topic := range slices.Sorted(maps.Keys(refused)) {
		t := findTiering(req, false, func(of configResource, _ string, _ *string) bool {
			return of == configResource{kmsg.ConfigResourceTypeTopic, topic}
		})
		answer := done
		req, done = t.rest, func(resp kmsg.Response, err error) {
			if err == nil {
				t.refuse(resp, kerr.InvalidConfig.Code, new("The topic config "+refused[topic].Error()+"."))
			}
			answer(resp, err)
		}
	}
	if req == nil {
		done(empty, nil)
		return
	}
	g.Controller.Submit(by, req, done)
}
