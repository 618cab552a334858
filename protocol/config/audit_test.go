//go:build !race

package config_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/protocol/config"
)

// TestAppliedMeansRead holds the table against the source of everything that a node is built from.
// A config is applied if and only if reachable code reads it, or a config that falls back to it, and
// does something with the value. That a dynamic change reaches that code in a running node is shown
// by TestEveryDynamicSettingIsReadAfterAChange in integration/cluster.
func TestAppliedMeansRead(t *testing.T) {
	reads := loadProgram(t, "ottla").configReads(t)
	if len(reads) < 50 {
		t.Fatalf("only %d reads were found: the analysis no longer understands the source", len(reads))
	}
	used := map[*config.Definition]string{} // where
	for _, r := range reads {
		d := config.Lookup(config.Topic, r.name)
		if d == nil {
			d = config.Lookup(config.Broker, r.name)
		}
		if d == nil && r.typed {
			d = config.Lookup(config.Group, r.name)
		}
		switch {
		case d == nil && r.typed:
			t.Errorf("%s reads %s, which is not in the table", r.at, r.name)
		case d == nil, r.wasted, onlyChecks(r, d):
		case r.typed || d.Mode == config.ReadOnly || config.NoEffect(config.DynamicBroker, d.Name) != "":
			used[d] = r.at.String()
			for _, s := range d.Synonyms {
				// A broker config does not fall back to its synonyms: see Values.Value.
				if d.Scope != config.Broker {
					used[config.Lookup(config.Broker, s.Name)] = r.at.String()
				}
			}
			low, high := config.GroupBounds(d.Name) // reading a group config applies its bounds
			used[config.Lookup(config.Broker, low)] = r.at.String()
			used[config.Lookup(config.Broker, high)] = r.at.String()
		}
	}
	// This bound refuses values although the config that it bounds is inert.
	used[config.Lookup(config.Broker, "group.streams.max.warmup.replicas")] = "config.ValidateGroup"
	// The binary reads this one as a client of its node.
	used[config.Lookup(config.Broker, "ottla.applied.files")] = "apply.Startup"
	// Brokers and their clients read these from a group's own configs.
	used[config.Lookup(config.Group, config.QueueDeleted)] = "config.LeftByDeletedQueue"
	used[config.Lookup(config.Group, config.QueuePredecessor)] = "config.PredecessorOf"
	// These accept only the value that is in force.
	used[config.Lookup(config.Topic, "confluent.key.subject.name.strategy")] = "config.ValidateTopic"
	used[config.Lookup(config.Topic, "confluent.value.subject.name.strategy")] = "config.ValidateTopic"
	for _, d := range slices.Concat(config.All(config.Topic), config.All(config.Broker), config.All(config.Group)) {
		switch at, read := used[d]; {
		case d.Applied && !read:
			t.Errorf("%s is marked applied, but no code uses its value: put it in force or mark it inert", d.Name)
		case !d.Applied && read:
			t.Errorf("%s is marked inert, but %s reads it: mark it applied", d.Name, at)
		}
	}
}

// onlyChecks tells whether a read cannot put a config in force: it validates or reports configs, or
// it looks at the files of an Apache Kafka broker.
func onlyChecks(r configRead, d *config.Definition) bool {
	file := filepath.Base(r.at.Filename)
	switch r.pkg {
	case "ottla/protocol/config":
		return file != "reconcile.go" && file != "providers.go" && file != "queue_sqs.go"
	case "ottla/protocol/listener":
		return !d.Applied // the start is refused if such a config asks for something that ottla lacks
	case "ottla/controller/importer", "ottla/controller/kraft", "ottla/log/checkpoint":
		return true
	}
	return r.pkg == "ottla" && strings.HasPrefix(file, "import")
}

func TestDocumentationSaysWhatHasNoEffect(t *testing.T) {
	for scope, layers := range map[config.Scope][]config.Source{
		config.Topic:  {config.TopicOverride},
		config.Broker: {config.StaticBroker, config.DynamicDefault, config.DynamicBroker},
	} {
		for _, d := range config.All(scope) {
			idle := slices.ContainsFunc(layers, func(l config.Source) bool { return config.NoEffect(l, d.Name) != "" })
			if idle != strings.Contains(d.Doc, "has no effect") || !d.Applied && !idle {
				t.Errorf("%s: applied %v, reported %v, documented as %q", d.Name, d.Applied, idle, d.Doc)
			}
		}
	}
}
