package cluster

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/log/vfs"
	"ottla/protocol"
)

func askSeed[R kmsg.Response](t *testing.T, cl *kgo.Client, req kmsg.Request) R {
	t.Helper()
	resp, err := cl.SeedBrokers()[0].Request(t.Context(), req)
	if err != nil {
		t.Fatalf("%s: %v", kmsg.NameForKey(req.Key()), err)
	}
	return resp.(R)
}

// startWithOutside starts nodes 1 and 2 with the listeners IN and OUT, and node 3 with IN alone. The
// topic has one partition on each node, in the order of their ids.
func startWithOutside(t *testing.T) (s *site, topicID [16]byte) {
	const common = combinedLines + voterLines + twoPortLines +
		"listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT|"
	const both = common + "listeners=OUT://{host}:9094,IN://{host}:9092,CONTROLLER://{host}:9093|" +
		"advertised.listeners=IN://{host}:9092,OUT://out{id}:19094"
	s = newSite(t)
	s.start(map[int]string{1: both, 2: both, 3: common})
	create, topic := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = siteMarker, -1, -1
	for p := range int32(3) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{p + 1, (p+1)%3 + 1}})
	}
	create.Topics = append(create.Topics, topic)
	created := askSeed[*kmsg.CreateTopicsResponse](t, s.client("10.0.0.1:9092"), create).Topics[0]
	if created.ErrorCode != 0 {
		t.Fatal(kerr.ErrorForCode(created.ErrorCode))
	}
	time.Sleep(time.Second)
	return s, created.TopicID
}

// addressesTold collects, by API, the addresses that a broker returns.
func addressesTold(t *testing.T, cl *kgo.Client, topicID [16]byte) map[string]string {
	told := map[string]string{}
	add := func(api, host string, port int32) { told[api] += fmt.Sprintf("%s:%d ", host, port) }
	for _, b := range askSeed[*kmsg.MetadataResponse](t, cl, kmsg.NewPtrMetadataRequest()).Brokers {
		add("Metadata", b.Host, b.Port)
	}
	for _, b := range askSeed[*kmsg.DescribeClusterResponse](t, cl, kmsg.NewPtrDescribeClusterRequest()).Brokers {
		add("DescribeCluster", b.Host, b.Port)
	}
	produce, fetch := kmsg.NewPtrProduceRequest(), kmsg.NewPtrFetchRequest()
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: siteMarker, TopicID: topicID}}
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: siteMarker, TopicID: topicID}}
	produce.Topics[0].Partitions = []kmsg.ProduceRequestTopicPartition{{Partition: 1}, {Partition: 2}}
	fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, kmsg.NewFetchRequestTopicPartition())
	fetch.Topics[0].Partitions[0].Partition = 1
	for _, b := range askSeed[*kmsg.ProduceResponse](t, cl, produce).Brokers {
		add("Produce", b.Host, b.Port)
	}
	for _, b := range askSeed[*kmsg.FetchResponse](t, cl, fetch).Brokers {
		add("Fetch", b.Host, b.Port)
	}
	quorum := kmsg.NewPtrDescribeQuorumRequest()
	quorum.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: protocol.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	for _, n := range askSeed[*kmsg.DescribeQuorumResponse](t, cl, quorum).Nodes {
		for _, l := range n.Listeners {
			add("DescribeQuorum", l.Host, int32(l.Port))
		}
	}
	return told
}

func TestEachListenerAnswersWithItsOwnAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, topicID := startWithOutside(t)
		const controllers = "10.0.0.1:9093 10.0.0.2:9093 10.0.0.3:9093 "
		for seed, want := range map[string]map[string]string{
			"10.0.0.1:9092": {
				"Metadata": "10.0.0.1:9092 10.0.0.2:9092 10.0.0.3:9092 ", "DescribeQuorum": controllers,
				"DescribeCluster": "10.0.0.1:9092 10.0.0.2:9092 10.0.0.3:9092 ",
				"Produce":         "10.0.0.2:9092 10.0.0.3:9092 ", "Fetch": "10.0.0.2:9092 ",
			},
			"10.0.0.1:9094": {
				"Metadata": "out1:19094 out2:19094 ", "DescribeCluster": "out1:19094 out2:19094 ",
				"Produce": "out2:19094 ", "Fetch": "out2:19094 ", "DescribeQuorum": controllers,
			},
		} {
			if got := addressesTold(t, s.client(seed), topicID); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s tells\n%v, want\n%v", seed, got, want)
			}
		}
		inside, outside := s.client("10.0.0.1:9092"), s.client("10.0.0.1:9094")
		checkBrokerWithoutListenerIsOffline(t, outside)
		checkCoordinatorAddress(t, inside, outside)
		checkControllerListener(t, s.client("10.0.0.2:9093"), controllers)
		if got := fmt.Sprint(s.nodes[1].Listeners()); got != "[{OUT PLAINTEXT false 10.0.0.1:9094 out1:19094} "+
			"{IN PLAINTEXT false 10.0.0.1:9092 10.0.0.1:9092} {CONTROLLER PLAINTEXT true 10.0.0.1:9093 10.0.0.1:9093}]" {
			t.Errorf("Listeners returns %s", got)
		}
		if in := s.nodes[3].ListenerAddr("in"); in.String() != "10.0.0.3:9092" || s.nodes[3].ListenerAddr("OUT") != nil {
			t.Errorf("node 3 has IN at %v and OUT at %v", in, s.nodes[3].ListenerAddr("OUT"))
		}
	})
}

func checkBrokerWithoutListenerIsOffline(t *testing.T, outside *kgo.Client) {
	topics := askSeed[*kmsg.MetadataResponse](t, outside, kmsg.NewPtrMetadataRequest()).Topics
	isMarked := func(m kmsg.MetadataResponseTopic) bool { return *m.Topic == siteMarker }
	partitions := topics[slices.IndexFunc(topics, isMarked)].Partitions
	if p := partitions[2]; p.Leader != -1 || p.ErrorCode != kerr.ListenerNotFound.Code {
		t.Errorf("the partition of a leader without the listener: %+v", p)
	}
	if p := partitions[1]; p.Leader != 2 || p.ErrorCode != 0 || !slices.Equal(p.OfflineReplicas, []int32{3}) {
		t.Errorf("the partition of a follower without the listener: %+v", p)
	}
}

func checkCoordinatorAddress(t *testing.T, inside, outside *kgo.Client) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = []string{"group"}
	in := askSeed[*kmsg.FindCoordinatorResponse](t, inside, find).Coordinators[0]
	out := askSeed[*kmsg.FindCoordinatorResponse](t, outside, find).Coordinators[0]
	switch {
	case in.Host != siteHost(int(in.NodeID)) || in.Port != 9092:
		t.Errorf("the coordinator from inside: %+v", in)
	case in.NodeID == 3 && out.ErrorCode != kerr.CoordinatorNotAvailable.Code,
		in.NodeID != 3 && (out.Host != fmt.Sprint("out", in.NodeID) || out.Port != 19094):
		t.Errorf("coordinator %d from outside: %+v", in.NodeID, out)
	}
}

func checkControllerListener(t *testing.T, cl *kgo.Client, want string) {
	req, got := kmsg.NewPtrDescribeClusterRequest(), ""
	if code := askSeed[*kmsg.DescribeClusterResponse](t, cl, req).ErrorCode; code != kerr.MismatchedEndpointType.Code {
		t.Errorf("asking a controller listener for brokers: %v", kerr.ErrorForCode(code))
	}
	req.EndpointType = 2
	for _, c := range askSeed[*kmsg.DescribeClusterResponse](t, cl, req).Brokers {
		got += fmt.Sprintf("%s:%d ", c.Host, c.Port)
	}
	if got != want {
		t.Errorf("the controllers are at %s", got)
	}
	for _, k := range askSeed[*kmsg.ApiVersionsResponse](t, cl, kmsg.NewPtrApiVersionsRequest()).ApiKeys {
		if key := kmsg.Key(k.ApiKey); slices.Contains([]kmsg.Key{kmsg.Produce, kmsg.Metadata, kmsg.JoinGroup}, key) {
			t.Errorf("a controller listener offers %s", key.Name())
		}
	}
}

func TestKafkaFilesFormAClusterWithoutASecret(t *testing.T) {
	const (
		plaintext = "listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT|"
		servers   = "controller.quorum.bootstrap.servers=10.0.0.1:9093,10.0.0.2:9093,10.0.0.3:9093|"
		oneVoter  = "controller.quorum.voters=1@10.0.0.1:9093|"
		broker    = "process.roles=broker|listeners=IN://{host}:9092|"
		scram     = `sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256|sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256|` +
			`listener.name.in.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule ` +
			`required username="node" password="node-pw";|`
	)
	separate := func(lines string) map[int]string {
		lines = combinedLines + twoPortLines + oneVoter + lines
		return map[int]string{
			1: lines + "process.roles=controller|listeners=CONTROLLER://{host}:9093", 2: lines + broker, 3: lines + broker,
		}
	}
	combined := func(lines string) map[int]string { return threeAlike(combinedLines + twoPortLines + lines) }
	joined := combinedLines + twoPortLines + oneVoter + plaintext + optionalLine
	for name, c := range map[string]struct {
		files     map[int]string
		brokers   int16
		tls, sasl bool
	}{
		"bootstrap servers":         {files: combined(servers + plaintext), brokers: 3},
		"separate roles":            {files: separate(plaintext + optionalLine), brokers: 2},
		"a broker beside one voter": {files: map[int]string{1: joined, 2: joined + broker}, brokers: 2},
		"SSL without client authentication": {brokers: 3, tls: true,
			files: combined(voterLines + "TLS|listener.security.protocol.map=IN:SSL,CONTROLLER:SSL")},
		"separate roles with SASL_SSL and ACLs": {brokers: 2, tls: true, sasl: true,
			files: separate("TLS|listener.security.protocol.map=IN:SASL_SSL,CONTROLLER:SASL_SSL|" + plainLines +
				aclLines + "super.users=User:node;User:admin|")},
		"SCRAM beside a plaintext controller listener": {brokers: 3, tls: true, sasl: true,
			files: combined(voterLines + "TLS|listener.security.protocol.map=IN:SASL_SSL,CONTROLLER:PLAINTEXT|" +
				plainLines + scram)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t)
				s.start(c.files)
				var opts []kgo.Opt
				if c.tls {
					opts = append(opts, kgo.Dialer(s.dialTLS()))
				}
				if c.sasl {
					opts = append(opts, kgo.SASL(plain.Auth{User: "admin", Pass: "admin-pw"}.AsMechanism()))
				}
				s.transact("10.0.0.2:9092", c.brokers, opts...)
				if s.leaked.Load() == c.tls {
					t.Errorf("TLS: %t, but records or metadata crossed the network in the clear: %t", c.tls, s.leaked.Load())
				}
				for id := 3; id > 0; id-- {
					s.stop(id)
				}
				s.start(c.files)
				s.read("10.0.0.2:9092", int(c.brokers), opts...)
			})
		})
	}
}

func TestSingleListenersMatchWhateverTheirNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		const common = "node.id={id}|ottla.cluster.secret=a secret for this test|"
		s.start(map[int]string{1: common + "listeners=PLAINTEXT://{host}:9092"})
		s.start(map[int]string{2: common + "listeners=CLIENT://{host}:9092|" +
			"listener.security.protocol.map=CLIENT:PLAINTEXT|controller.quorum.bootstrap.servers=10.0.0.1:9092"})
		s.transact("10.0.0.2:9092", 2)
		s.read("10.0.0.1:9092", 2)
	})
}

func TestConnectionLimitsOfOneListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: "listeners=PLAINTEXT://{host}:9092,FEW://{host}:9094,SLOW://{host}:9095|" +
			"listener.security.protocol.map=FEW:PLAINTEXT,SLOW:PLAINTEXT|listener.name.few.max.connections=1|" +
			"listener.name.slow.max.connection.creation.rate=2"})
		connect := func(port string) error {
			_, err := s.client("10.0.0.1:" + port).SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrApiVersionsRequest())
			return err
		}
		first, second, other := connect("9094"), connect("9094"), connect("9092")
		if first != nil || second == nil || other != nil {
			t.Errorf("first connection: %v; second: %v; another listener: %v", first, second, other)
		}
		began := time.Now()
		for range 6 {
			if err := connect("9095"); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("six connections at two a second, with a burst of two, took %v", took)
		}
		raise := []kadm.AlterConfig{{Name: "listener.name.few.max.connections", Value: new("5")}}
		altered, err := kadm.NewClient(s.client("10.0.0.1:9092")).AlterBrokerConfigs(t.Context(), raise, 1)
		if err != nil || altered[0].Err != nil {
			t.Fatal(err, altered)
		}
		if err := connect("9094"); err != nil {
			t.Errorf("after the limit was raised: %v", err)
		}
	})
}

func TestConnectionRateOfTheBrokerIsSharedByItsClientListeners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: soleVoterLines + "max.connection.creation.rate=2|" +
			"listeners=IN://{host}:9092,CONTROLLER://{host}:9093,A://{host}:9094,B://{host}:9095|" +
			"listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT,A:PLAINTEXT,B:PLAINTEXT"})
		for ports, want := range map[string]time.Duration{"9094 9095 ": 2 * time.Second, "9092 9093 ": 0} {
			began := time.Now()
			for _, port := range strings.Fields(strings.Repeat(ports, 3)) {
				askSeed[*kmsg.ApiVersionsResponse](t, s.client("10.0.0.1:"+port), kmsg.NewPtrApiVersionsRequest())
			}
			if took := time.Since(began); took != want {
				t.Errorf("six connections to %stook %v, want %v", ports, took, want)
			}
		}
	})
}

func TestResolvedValuesAndDynamicSecurity(t *testing.T) {
	t.Setenv("RETENTION", "123456789")
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.start(map[int]string{1: "listeners=PLAINTEXT://{host}:9092,SSL://{host}:9094|TLS|" +
			"log.retention.ms=${env:RETENTION}"})
		cl := s.client("10.0.0.1:9092")
		s.createTopic(cl, 1, 1)
		admin := kadm.NewClient(cl)
		describe := kmsg.NewPtrDescribeConfigsRequest()
		describe.IncludeSynonyms, describe.Resources = true, []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"},
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: siteMarker},
		}
		described := string(askSeed[*kmsg.DescribeConfigsResponse](t, cl, describe).AppendTo(nil))
		if !strings.Contains(described, "SSL://10.0.0.1:9094") || strings.Contains(described+s.logged(), "123456789") {
			t.Error("a resolved value is shown, or the listeners are not")
		}
		for name, value := range map[string]string{
			"ssl.client.auth": "required", "listener.name.ssl.ssl.truststore.location": "/other.jks",
			"listener.security.protocol.map": "PLAINTEXT:SSL", "compression.type": "${env:RETENTION}",
		} {
			altered, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, 1)
			if err != nil || altered[0].Err == nil || !strings.Contains(altered[0].ErrMessage, name) {
				t.Errorf("setting %s dynamically: %v, %+v", name, err, altered)
			}
		}
	})
}

func TestBrokerKeepsItsPartitionsFromANewClusterWithTheSameID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const common = combinedLines + twoPortLines + "controller.quorum.voters=1@10.0.0.1:9093|ottla.cluster.id=fixed-id|" +
			"listener.security.protocol.map=IN:PLAINTEXT,CONTROLLER:PLAINTEXT|"
		const controller = common + optionalLine + "process.roles=controller|listeners=CONTROLLER://{host}:9093"
		const broker = common + "process.roles=broker|listeners=IN://{host}:9092"
		s := newSite(t)
		s.start(map[int]string{1: controller, 2: broker})
		if id := s.nodes[2].ClusterID(); id != "fixed-id" {
			t.Errorf("the cluster id is %s", id)
		}
		s.transact("10.0.0.2:9092", 1)
		s.stop(2)
		s.stop(1)
		kept := s.disks[1]
		s.disks[1] = vfs.NewMem()
		s.start(map[int]string{1: controller})
		for range 2 {
			if err := s.refusal(s.config(2, broker)); !strings.Contains(err.Error(), "knows none of this broker's topics") {
				t.Errorf("got %v", err)
			}
			time.Sleep(5 * time.Second)
		}
		s.stop(1)
		s.disks[1] = kept
		s.start(map[int]string{1: controller, 2: broker})
		s.read("10.0.0.2:9092", 1)
	})
}

// Three rolling restarts add the TLS listeners, switch the nodes to them, and remove the plaintext ones.
func TestClusterMovesToTLSByRollingRestarts(t *testing.T) {
	const (
		secret  = "node.id={id}|ottla.cluster.secret=a secret for this test|"
		both    = "TLS|listeners=PLAINTEXT://{host}:9092,SSL://{host}:9094"
		kraft   = secret + "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT,CSSL:SSL|"
		all     = both + ",CONTROLLER://{host}:9093,CSSL://{host}:9095|"
		voters  = "controller.quorum.voters=1@10.0.0.1:PORT,2@10.0.0.2:PORT,3@10.0.0.3:PORT|"
		initial = combinedLines + voterLines + "listeners=PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093|"
	)
	at := func(port string) string { return strings.ReplaceAll(voters, "PORT", port) }
	for name, steps := range map[string][]string{
		"one listener": {
			secret + at("9092") + "listeners=PLAINTEXT://{host}:9092",
			secret + at("9092") + both,
			secret + at("9094") + both + "|inter.broker.listener.name=SSL",
			secret + at("9094") + "TLS|listeners=SSL://{host}:9094",
		},
		"a controller listener and no secret": {
			initial,
			initial + secret + "ottla.cluster.secret.optional=true",
			kraft + at("9093") + all + "controller.listener.names=CONTROLLER,CSSL",
			kraft + at("9095") + all + "controller.listener.names=CSSL,CONTROLLER|inter.broker.listener.name=SSL",
			kraft + at("9095") + "TLS|listeners=SSL://{host}:9094,CSSL://{host}:9095|controller.listener.names=CSSL",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { rollThrough(newSite(t), steps) })
		})
	}
}

var controllerListeners = regexp.MustCompile(`,(CONTROLLER|CSSL)://\{host\}:\d+`)

// rollThrough restarts each node with each step's lines. While a node is down, and again when it is back,
// every partition must take a record with acks=all. The client changes to TLS before the last two steps.
func rollThrough(s *site, steps []string) {
	t, acknowledged := s.t, 0
	files := func(lines string) map[int]string {
		all := threeAlike(lines)
		if strings.Contains(lines, "controller.listener.names") { // add a broker without the controller role
			all[4] = controllerListeners.ReplaceAllString(lines, "") + "|process.roles=broker"
		}
		return all
	}
	s.start(files(steps[0]))
	brokers := len(s.nodes)
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100 * time.Millisecond)}
	cl := s.client("10.0.0.1:9092", opts...)
	s.createTopic(cl, int32(brokers), 3)
	produce := func(when string) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		for p := range int32(brokers) {
			r := &kgo.Record{Topic: siteMarker, Partition: p, Value: fmt.Append(nil, siteMarker, acknowledged)}
			if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
			acknowledged++
		}
	}
	for i, lines := range steps[1:] {
		switch len(steps) - i {
		case 3:
			cl.Close()
			cl = s.client("10.0.0.1:9094", append(opts, kgo.Dialer(s.dialTLS()))...)
			produce("after the client's change")
		case 2:
			s.leaked.Store(false)
		}
		for id := 1; id <= brokers; id++ {
			s.stop(id)
			produce(fmt.Sprintf("step %d without node %d", i+1, id))
			s.start(map[int]string{id: files(lines)[id]})
			time.Sleep(3 * time.Second) // for the ISRs to be complete
			produce(fmt.Sprintf("step %d with node %d", i+1, id))
		}
	}
	s.read("10.0.0.1:9094", acknowledged, kgo.Dialer(s.dialTLS()))
	if s.leaked.Load() {
		t.Error("records crossed the network in the clear after all nodes had switched to TLS")
	}
}
