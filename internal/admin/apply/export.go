package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/config"
)

// These lines enclose an export, so that Parse can tell a truncated one.
const exportHeader, exportFooter = "# Written by ottla export.", "# End of the export."

type exporter struct {
	*cluster
	file     File
	warnings []string
	// hasDefaults says that a broker of an earlier release could not tell defaults from choices.
	hasDefaults bool
}

// Export returns the file of a cluster, and a warning for each thing that a file cannot hold. It fails if the caller
// may not see everything. With a team's name, and for an owner who may not describe the cluster, it has only that team.
func Export(ctx context.Context, cl *kgo.Client, teamName string) (text string, warnings []string, _ error) {
	c, err := readCluster(ctx, cl, true, teamName)
	if err != nil {
		return "", nil, err
	}
	if c.caller.OnlyOwner {
		err = c.requireOneTeam()
	} else if teamName == "" {
		c.team = nil
	}
	if err != nil {
		return "", nil, err
	}
	if c.team == nil || !slices.Contains(c.owned, c.team.Name) {
		if err := c.checkSeesAllTopics(ctx); err != nil {
			return "", nil, fmt.Errorf("the export could be incomplete: %w", err)
		}
	}
	e := &exporter{cluster: c}
	maps.DeleteFunc(c.topics, func(name string, _ liveTopic) bool { return !e.exports(c.teams.OfTopic(name)) })
	steps := []func(context.Context) error{
		e.exportTeams, e.exportTopics, e.exportQueues, e.exportUsers, e.exportACLs, e.exportSchemas,
	}
	if c.team == nil {
		steps = slices.Insert(steps, 0, e.exportCluster, e.exportQuotas)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return "", nil, err
		}
	}
	var body strings.Builder
	encoder := yaml.NewEncoder(&body)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(&e.file), encoder.Close()); err != nil {
		return "", nil, err
	}
	header := exportHeader + "\n"
	if !e.hasDefaults {
		header += withoutDefaults + "\n"
	}
	return header + body.String() + exportFooter + "\n", e.warnings, nil
}

func (e *exporter) omit(format string, args ...any) {
	e.warnings = append(e.warnings, protocol.Printable("the export leaves out "+fmt.Sprintf(format, args...)))
}

func (e *exporter) managed(scope config.Scope, owner string, configs map[string]string) settings {
	kept := settings{}
	for _, name := range sortedKeys(configs) {
		if isManaged(scope, name) {
			kept[name] = setting{value: canonical(scope, name, configs[name])}
		} else if !isState(name) {
			e.omit("%s of %s, which is secret or unknown", name, owner)
		}
	}
	return kept
}

func (e *exporter) exportCluster(ctx context.Context) error {
	live, err := e.readConfigs(ctx, config.Broker, "")
	e.file.Cluster = e.managed(config.Broker, "the cluster", live.Layers.DynamicDefault)
	if e.isDefaulted(live) {
		delete(e.file.Cluster, minISRConfig)
	}
	return err
}

func (e *exporter) isDefaulted(live admin.LiveConfigs) bool {
	e.hasDefaults = e.hasDefaults || live.Defaulted == nil
	return live.Defaulted != nil && *live.Defaulted
}

func (e *exporter) exportTopics(ctx context.Context) error {
	configs := e.readOverrides(ctx, sortedKeys(e.topics))
	owners := e.findOwners(ctx, configs)
	for _, name := range sortedKeys(e.topics) {
		if o, owned := owners[name]; owned && !o.isGuess {
			e.omit("topic %s, which %s", name, o)
			continue
		}
		if mirror := e.mirrored[name]; mirror != "" {
			e.omit("topic %s, which belongs to mirror %s", name, mirror)
			continue
		}
		live := configs[name]
		if live.err != nil {
			return live.err
		}
		if e.file.Cluster[config.NewTopicsDiskless].value == "true" && !config.Diskless(live.Layers.Override) {
			live.Layers.Override[config.DisklessEnable] = "false" // or it would be diskless in a new cluster
		}
		t := &topic{
			Name: name, Partitions: e.topics[name].partitions,
			Configs: e.managed(config.Topic, "topic "+name, live.Layers.Override),
		}
		if !e.isDefaulted(live.LiveConfigs) {
			t.Replicas = e.topics[name].replicas
		}
		e.file.Topics = append(e.file.Topics, t)
	}
	return nil
}
