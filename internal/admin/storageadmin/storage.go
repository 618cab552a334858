package storageadmin

// Brokers answer questions and commands about the object store in a tagged field of DescribeCluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/storage/status"
	"ottla/protocol"
	"ottla/protocol/config"
)

// storageCheckTimeout is a little above a broker's limit for the other commands.
const storageCheckTimeout = 30 * time.Second

var (
	ErrNoTiering = errors.New("its version has no tiered storage; upgrade it")
	// ErrNotStored follows the name of a topic that writes nothing to the store.
	ErrNotStored = errors.New("is not tiered and is not written to a table")
	// errNoStore says that no topic or setting has made the cluster adopt a store.
	errNoStore = errors.New(`the cluster uses no object store; create a topic with --tiered, --diskless or ` +
		`--iceberg, or start the brokers with --storage URL; "ottla storage check" tests the store`)
)

// AskStorage sends a request to one broker.
func AskStorage(ctx context.Context, broker kmsg.Requestor, r status.Request) (status.Response, error) {
	tag, timeout := uint32(protocol.StorageCommandTag), storageCheckTimeout
	switch {
	case r.Op == status.Describe:
		tag, timeout = protocol.StorageStatusTag, admin.ReportTimeout
	case r.Op.Slow():
		timeout = admin.StorageCommandTimeout
	}
	resp, err := admin.TaggedCall[status.Response]{Tag: tag, Timeout: timeout, Ignored: ErrNoTiering}.Send(ctx, broker, r)
	if _, silent := errors.AsType[*admin.NoAnswerError](err); silent {
		err = admin.Reword("no answer", err) // the caller names the nodes, all in one line
	}
	return resp, err
}

// storageAnswer is one broker's response, or why there is none.
type storageAnswer struct {
	status.Response
	node int32
	err  error
}

// AskBrokers sends a request to several brokers at once. The answers are in the order of ids.
func AskBrokers(ctx context.Context, cl *kgo.Client, ids []int32, r status.Request) []storageAnswer {
	return async.Map(ids, func(id int32) storageAnswer {
		resp, err := AskStorage(ctx, cl.Broker(int(id)), r)
		return storageAnswer{resp, id, err}
	})
}

// denial returns the error of a missing permission among answers, or nil.
func denial(operation string, answers []storageAnswer) error {
	for _, a := range answers {
		if errors.Is(a.err, kerr.ClusterAuthorizationFailed) {
			return admin.Cannot(operation, a.err, "")
		}
	}
	return nil
}

// leadership is a partition's leader, or -1, and its epoch.
type leadership struct{ node, epoch int32 }

// storageLayout is what the storage commands need of the metadata.
type storageLayout struct {
	live, down []int32  // brokers, by id
	untiered   []string // the users' other topics, sorted
	// tiered has the partitions of tiered topics, and internal those that the journal copies.
	tiered, internal map[protocol.TopicPartition]leadership

	modes  map[string]string                      // of the topics that are written to Iceberg tables
	tabled map[protocol.TopicPartition]leadership // their partitions
}

func (t *storageLayout) readBrokers(ctx context.Context, r kmsg.Requestor) error {
	described, err := admin.DescribeEndpoints(ctx, r, admin.BrokerEndpoints)
	if err != nil {
		return err
	}
	for _, n := range admin.NodesToAsk(described.Brokers) {
		if n.Err == nil {
			t.live = append(t.live, n.ID)
		} else {
			t.down = append(t.down, n.ID)
		}
	}
	return nil
}

// readStorageLayout looks at one topic, or at all if topic is empty.
func readStorageLayout(ctx context.Context, r kmsg.Requestor, topic string) (*storageLayout, error) {
	ctx, cancel := context.WithTimeout(ctx, storageCheckTimeout)
	defer cancel()
	t := &storageLayout{
		tiered: map[protocol.TopicPartition]leadership{}, internal: map[protocol.TopicPartition]leadership{},
		modes: map[string]string{}, tabled: map[protocol.TopicPartition]leadership{},
	}
	if err := t.readBrokers(ctx, r); err != nil {
		return nil, err
	}
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r)
	if err != nil {
		return nil, admin.Cannot("list topics", err, "")
	}
	var names []string
	if topic != "" {
		names = []string{topic}
	}
	for _, mt := range metadata.Topics {
		if topic == "" && !mt.IsInternal {
			names = append(names, *mt.Topic)
		}
	}
	configs, err := readStorageConfigs(ctx, r, names, topic != "")
	if err != nil {
		return nil, err
	}
	listed := false
	for _, mt := range metadata.Topics {
		c, known := configs[*mt.Topic]
		if known && topic == "" && !config.Tiered(c) {
			t.untiered = append(t.untiered, *mt.Topic)
		}
		t.addTopic(mt, c)
		listed = listed || known
	}
	slices.Sort(t.untiered)
	if topic != "" && !listed {
		return nil, admin.ToDescribe.Topic(topic).Cannot("describe topic", kerr.UnknownTopicOrPartition, "")
	}
	return t, nil
}

func (t *storageLayout) addTopic(mt kmsg.MetadataResponseTopic, configs map[string]string) {
	mode := config.TableModeAsSet(configs)
	for _, p := range mt.Partitions {
		tp, l := protocol.TopicPartition{Topic: *mt.Topic, Partition: p.Partition}, leadership{p.Leader, p.LeaderEpoch}
		if mt.IsInternal {
			t.internal[tp] = l
		} else if config.Tiered(configs) {
			t.tiered[tp] = l
		}
		if mode != config.TableDisabled {
			t.modes[tp.Topic], t.tabled[tp] = mode, l
		}
	}
}

// requireUse fails if the layout is that of one topic, and that topic writes nothing to the store.
func (t *storageLayout) requireUse(topic string) error {
	if topic == "" || len(t.tiered)+len(t.tabled) > 0 {
		return nil
	}
	return fmt.Errorf("topic %s %w; its config remote.storage.enable is false, and %s is disabled",
		topic, ErrNotStored, config.IcebergMode)
}

// readStorageConfigs returns, by topic, the configs that make it use the store. It leaves out deleted topics,
// unless they are required.
func readStorageConfigs(ctx context.Context, r kmsg.Requestor, topics []string,
	required bool) (map[string]map[string]string, error) {
	configs := map[string]map[string]string{}
	if len(topics) == 0 {
		return configs, nil
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			ConfigNames: []string{"remote.storage.enable", config.IcebergMode},
		})
	}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, admin.ToDescribeConfigs.Cannot("describe the configs of the topics", err, "")
	}
	for _, topic := range resp.Resources {
		if topic.ErrorCode == kerr.UnknownTopicOrPartition.Code && !required {
			continue
		}
		name := topic.ResourceName
		err := admin.ToDescribeConfigs.Topic(name).CannotCode("describe the configs of topic", topic.ErrorCode,
			topic.ErrorMessage)
		if err != nil {
			return nil, err
		}
		configs[name] = map[string]string{}
		for _, c := range topic.Configs {
			if c.Value != nil {
				configs[name][c.Name] = *c.Value
			}
		}
	}
	return configs, nil
}

// downWarnings names the brokers that are down, and so were not asked.
func (t *storageLayout) downWarnings() []string {
	if len(t.down) == 0 {
		return []string{}
	}
	return []string{admin.NodeList(t.down) + `: down, and not asked; "ottla cluster health" shows what to do`}
}

// leaderProblem says why a partition's leader has given no result. err is that of the leader's request.
func leaderProblem(leader int32, err error) string {
	if leader < 0 {
		return `no leader; "ottla cluster health" shows why`
	}
	return fmt.Sprintf("the leader, node %d, gave no result: %v", leader,
		cmp.Or(err, errors.New("it has not begun to lead the partition as a tiered one")))
}

func firstFailure(operation string, answers []storageAnswer) error {
	if err := denial(operation, answers); err != nil {
		return err
	}
	for _, a := range answers {
		if a.err != nil {
			return fmt.Errorf("node %d cannot %s: %w", a.node, operation, a.err)
		}
	}
	return nil
}
