package loss

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/async"
	"ottla/internal/meta/standing"
	"ottla/protocol/config"
)

// forecastTimeout leaves a request of the console enough time for the change itself.
const forecastTimeout = 8 * time.Second

// Edits are changes of configs. A nil value removes one.
type Edits = map[string]*string

// forecast collects what one change would delete.
type forecast struct {
	client   *kgo.Client
	adm      *kadm.Client
	atRisk   map[cause][]string // topics
	isTiered map[string]bool    // by topic
	lines    []string
}

// run lets examine find the topics at risk, and counts their records.
func run(ctx context.Context, cl *kgo.Client, examine func(context.Context, *forecast) error) []string {
	const unknown = "cannot tell whether the change deletes records: %v"
	if admin.LeaderWait(ctx, forecastTimeout) < forecastTimeout {
		return []string{fmt.Sprintf(unknown, "the broker has no metadata quorum")}
	}
	ctx, cancel := context.WithTimeout(ctx, forecastTimeout)
	defer cancel()
	// A request's context does not interrupt the handshake with a frozen broker.
	lines, err := async.Run(ctx, func() ([]string, error) {
		f := &forecast{client: cl, adm: kadm.NewClient(cl), atRisk: map[cause][]string{}, isTiered: map[string]bool{}}
		err := examine(ctx, f)
		for c, topics := range f.atRisk {
			f.report(ctx, c, topics)
		}
		slices.Sort(f.lines)
		return f.lines, err
	})
	if err != nil {
		lines = append(lines, fmt.Sprintf(unknown, admin.Plain(err)))
	}
	return lines
}

func (f *forecast) sayf(format string, args ...any) {
	f.lines = append(f.lines, fmt.Sprintf(format, args...))
}

func (f *forecast) risk(topic string, causes ...cause) {
	for _, c := range causes {
		if c.selects == tableRows {
			f.sayf("the Iceberg table of topic %s would lose any rows older than %d ms: %s", topic, c.limit, c.reason)
		} else if c.limit >= 0 {
			f.atRisk[c] = append(f.atRisk[c], topic)
		}
	}
}

// Forecast is for the configs of a topic, a group, a broker, or with an empty name all brokers.
// It is empty for a change that the cluster would refuse.
func Forecast(ctx context.Context, cl *kgo.Client, scope config.Scope, name string, e Edits) []string {
	matters := mayMatter
	if scope == config.Group {
		matters = func(name string) bool { return groupadmin.GroupTypeOfConfig(name) == "share" }
	}
	if scope == config.ClientMetrics || !slices.ContainsFunc(slices.Collect(maps.Keys(e)), matters) {
		return nil
	}
	return run(ctx, cl, func(ctx context.Context, f *forecast) error {
		err := groupadmin.AlterConfigs(ctx, cl, kmsg.ConfigResourceType(scope), name, e, true)
		switch {
		case isRefusal(err):
			return nil // the change itself reports it
		case scope == config.Group:
			_, err := f.examineQueue(ctx, name, e)
			return err
		case scope == config.Broker:
			return f.examineDefaults(ctx, name, e)
		}
		causes, err := f.examineTopic(ctx, name, e)
		f.risk(name, causes...)
		return err
	})
}

// isRefusal is true for an error that the same request would get again.
func isRefusal(err error) bool {
	code, answered := errors.AsType[*kerr.Error](err)
	return answered && (!code.Retriable || code == kerr.UnknownTopicOrPartition)
}

func (f *forecast) examineTopic(ctx context.Context, topic string, e Edits) (causes []cause, _ error) {
	described, err := admin.ReadLiveConfigs(ctx, f.client, config.Topic, topic)
	if err != nil {
		return nil, err
	}
	live := described[topic]
	f.isTiered[topic] = config.Tiered(live.Effective)
	changes, inherits := maps.Clone(e), false
	for name, value := range e {
		if _, isOwn := live.Layers.Override[name]; value == nil && !isOwn {
			delete(changes, name)
		} else if d := config.Lookup(config.Topic, name); value == nil && d != nil && len(d.Synonyms) > 0 {
			inherits = true
		}
	}
	if !inherits { // this needs no right on the cluster
		after := config.Values{Override: admin.EditConfigs(live.Effective, changes)}
		return topicCauses(config.Values{Override: live.Effective}, after), nil
	}
	brokers, err := f.readBrokers(ctx, "")
	for _, before := range brokers {
		after := before
		before.Override = live.Layers.Override
		after.Override = admin.EditConfigs(before.Override, changes)
		causes = append(causes, topicCauses(before, after)...)
	}
	return causes, err
}

// readBrokers returns the configs of one broker, or of all that are up if id is empty.
func (f *forecast) readBrokers(ctx context.Context, id string) (layers []config.Values, _ error) {
	ids := []string{id}
	if id == "" {
		cluster, err := f.adm.BrokerMetadata(ctx)
		if err != nil {
			return nil, admin.Cannot("list the brokers", err, "")
		}
		ids = strings.Fields(admin.JoinIDs(cluster.Brokers.NodeIDs(), " "))
	}
	described, err := admin.ReadLiveConfigs(ctx, f.client, config.Broker, ids...)
	for _, id := range slices.Sorted(maps.Keys(described)) {
		layers = append(layers, described[id].Layers)
	}
	return layers, err
}

// examineDefaults finds the topics that inherit a change of one broker, or of all if id is empty.
func (f *forecast) examineDefaults(ctx context.Context, id string, e Edits) error {
	brokers, err := f.readBrokers(ctx, id)
	if err != nil || len(brokers) == 0 {
		return err
	}
	changed := func(v config.Values) config.Values {
		if id == "" {
			v.DynamicDefault = admin.EditConfigs(v.DynamicDefault, e)
		} else {
			v.DynamicBroker = admin.EditConfigs(v.DynamicBroker, e)
		}
		return v
	}
	first := brokers[0]
	if id == "" {
		f.examineUndo(ctx, first, changed(first))
	}
	reason := cmp.Or(OfTopic(first, changed(first)), OfTrash(first, changed(first)))
	if reason == "" && dismissesRecovery(first, changed(first)) {
		reason = "the recovery's notice may hold topics in the trash"
	}
	if reason != "" && first.String("authorizer.class.name") != "" {
		caller, err := accessadmin.StandingCall.Send(ctx, f.client, standing.Question{})
		if err != nil || !caller.SuperUser {
			f.sayf("the topics that you may not describe are not counted: %s", reason)
		}
	}
	listed, err := f.adm.ListTopics(ctx)
	if err != nil {
		return admin.Cannot("list the topics", err, "")
	}
	const topicsPerRequest = 500
	for names := range slices.Chunk(listed.Names(), topicsPerRequest) {
		topics, failure := admin.ReadLiveConfigs(ctx, f.client, config.Topic, names...)
		err = cmp.Or(err, failure)
		for topic, live := range topics {
			f.isTiered[topic] = config.Tiered(live.Effective)
			for _, before := range brokers {
				before.Override = live.Layers.Override
				f.risk(topic, topicCauses(before, changed(before))...)
			}
		}
	}
	return err
}
