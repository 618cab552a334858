//go:build clients

package clients

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/kafka"
)

// securedPair is both brokers, started from one file, and the one JVM of all their Java clients.
type securedPair struct {
	*site
	peer, own *securedBroker
	jvm       *reader
	python    string
}

// One server.properties with every kind of listener and login starts Apache Kafka and ottla, and
// clients and tools cannot tell them apart.
func TestSecuredBrokersSayTheSame(t *testing.T) {
	libs, s := kafkaLibs(t), newSite(t)
	p := &securedPair{site: s, own: s.startOttla(t), peer: s.startKafka(t, libs), python: confluentKafka(t)}
	p.jvm = &reader{dir: t.TempDir(), tools: kafka.Toolbox{Libs: libs, Classes: compiled(t, libs)}}
	defer p.jvm.tools.Close()

	t.Run("listeners", p.listenersAnswerForThemselves)
	t.Run("kafka-configs", func(t *testing.T) { p.toolsSayTheSame(t, userSteps()) })
	t.Run("kafka-delegation-tokens", func(t *testing.T) { p.toolsSayTheSame(t, tokenSteps()) })
	t.Run("kafka-broker-api-versions", func(t *testing.T) { p.toolsSayTheSame(t, securityVersionSteps()) })

	logins := map[*securedBroker]map[string]credentials{p.peer: p.peer.createLogins(t), p.own: p.own.createLogins(t)}
	for _, b := range p.both() {
		_, err := b.admin.CreateTopic(t.Context(), 1, 1, nil, "forbidden")
		need(t, err)
	}
	t.Run("java", func(t *testing.T) { p.javaWorks(t, prepareJobs(t, "java", logins)) })
	t.Run("librdkafka", func(t *testing.T) { p.librdkafkaWorks(t, prepareJobs(t, "librdkafka", logins)) })
	t.Run("franz-go", func(t *testing.T) { p.franzGoWorks(t, prepareJobs(t, "franz-go", logins)) })

	t.Run("security init", p.kafkaToolsUseGeneratedFile)
	t.Run("command-config", p.commandsUseJavaFiles)
	t.Run("client metrics", p.pushedMetricsAreExported)
}

func (p *securedPair) both() []*securedBroker { return []*securedBroker{p.peer, p.own} }

func (p *securedPair) listenersAnswerForThemselves(t *testing.T) {
	for _, b := range p.both() {
		for _, c := range []credentials{
			{listener: "PLAINTEXT"}, {listener: "SSL"},
			passwordLogin("SASL_PLAINTEXT", "PLAIN", "plain"), passwordLogin("SASL_SSL", "PLAIN", "plain"),
		} {
			address := b.listeners[c.listener]
			brokers, err := kadm.NewClient(client(t, address, p.franzGo(t, b, c)...)).ListBrokers(t.Context())
			need(t, err)
			if len(brokers) != 1 || net.JoinHostPort(brokers[0].Host, fmt.Sprint(brokers[0].Port)) != address {
				t.Errorf("%s advertises %v on %s://%s", b.name, brokers, c.listener, address)
			}
		}
		for _, listener := range []string{"SSL", "CONTROLLER"} {
			conn, err := tls.Dial("tcp", b.listeners[listener], &tls.Config{RootCAs: p.roots})
			need(t, err) // in TLS 1.3 the client's side of the handshake ends before the server's verdict
			need(t, conn.SetDeadline(time.Now().Add(patience)))
			var refusal *net.OpError
			if _, err = conn.Read(make([]byte, 1)); !errors.As(err, &refusal) || refusal.Timeout() {
				t.Errorf("%s does not refuse a client without a certificate on %s: %v", b.name, listener, err)
			}
			_ = conn.Close() // the broker has closed it
		}
	}
}

// loginJob is one client with one login. Its name is also that of its topic, its group and its
// transactional id.
type loginJob struct {
	credentials
	name string
	on   *securedBroker
}

// jobDone is the report of a job that may log in. It writes a and b, and reads them in a group. It
// aborts a transaction with c, commits one with d and the group's offset, and reads on. At last it
// writes to a topic for which it has no ACL.
const jobDone = "read a b, then d, offset 2, forbidden topic denied"

// prepareJobs gives a client a job for each login, and each job only the ACLs that it needs.
func prepareJobs(t *testing.T, clientName string, logins map[*securedBroker]map[string]credentials) (jobs []loginJob) {
	for b, all := range logins {
		for _, name := range slices.Sorted(maps.Keys(all)) {
			j := loginJob{all[name], clientName + "-" + name + "-on-" + b.name, b}
			if j.delegated && clientName == "librdkafka" {
				continue
			}
			if jobs = append(jobs, j); j.principal == "" {
				continue
			}
			_, err := b.admin.CreateTopic(t.Context(), 1, 1, nil, j.name)
			need(t, err)
			user := "User:" + j.principal
			b.allow(t, kadm.NewACLs().Allow(user).Topics(j.name).Groups(j.name), kadm.OpRead)
			b.allow(t, kadm.NewACLs().Allow(user).Topics(j.name).TransactionalIDs(j.name), kadm.OpWrite)
		}
		b.catchUp(t)
	}
	return jobs
}

// checkReports reads lines "JOB: REPORT". The report of a refused login must begin with the client's
// authentication error, and be the same on both brokers.
func checkReports(t *testing.T, jobs []loginJob, output string, refusal func(loginJob) string) {
	reports := map[string]string{}
	for line := range strings.Lines(output) {
		name, report, _ := strings.Cut(strings.TrimSpace(line), ": ")
		reports[name] = report
	}
	for _, j := range jobs {
		got, onKafka := reports[j.name], reports[strings.TrimSuffix(j.name, j.on.name)+"kafka"]
		switch {
		case j.principal != "" && got != jobDone:
			t.Errorf("%s: got %q, want %q", j.name, got, jobDone)
		case j.principal == "" && !strings.HasPrefix(got, refusal(j)):
			t.Errorf("%s: got %q, want %q", j.name, got, refusal(j))
		case got != onKafka:
			t.Errorf("%s: got %q, and from Apache Kafka %q", j.name, got, onKafka)
		}
	}
	if t.Logf("%d jobs", len(jobs)); t.Failed() {
		t.Log(output)
	}
}

func (p *securedPair) javaWorks(t *testing.T, jobs []loginJob) {
	dir, args := t.TempDir(), []string{"work"}
	for _, j := range jobs {
		args = append(args, writeClientFile(t, dir, j.name, p.java(j.on, j.credentials)))
	}
	checkReports(t, jobs, p.runJava(t, "Secured", args...), func(loginJob) string { return "SaslAuthenticationException" })
}

func (p *securedPair) runJava(t *testing.T, class string, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	said, code, err := p.jvm.tools.Run(ctx, "", class, args)
	return ended(string(said), code, err)
}

func (p *securedPair) librdkafkaWorks(t *testing.T, jobs []loginJob) {
	dir, args := t.TempDir(), []string{"work"}
	for _, j := range jobs {
		args = append(args, writeClientFile(t, dir, j.name, p.librdkafka(j.on, j.credentials)))
	}
	checkReports(t, jobs, p.runPython(t, args...), func(loginJob) string { return "_AUTHENTICATION" })
}

func (p *securedPair) runPython(t *testing.T, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	return run(exec.CommandContext(ctx, p.python, append([]string{"testdata/secured.py"}, args...)...), "")
}

func (p *securedPair) franzGoWorks(t *testing.T, jobs []loginJob) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	lines := make([]string, len(jobs))
	var all sync.WaitGroup
	for i, j := range jobs {
		opts := p.franzGo(t, j.on, j.credentials)
		all.Go(func() {
			report, err := franzGoJob(ctx, j.name, opts)
			if err != nil {
				report = err.Error()
			}
			lines[i] = j.name + ": " + report
		})
	}
	all.Wait()
	checkReports(t, jobs, strings.Join(lines, "\n"), func(loginJob) string {
		return kerr.SaslAuthenticationFailed.Message
	})
}

// franzGoJob does what jobDone describes.
func franzGoJob(ctx context.Context, name string, opts []kgo.Opt) (string, error) {
	opts = slices.Clip(append(opts, kgo.DefaultProduceTopic(name)))
	writer, err := kgo.NewClient(opts...)
	if err != nil {
		return "", err
	}
	defer writer.Close()
	if err := writer.Ping(ctx); err != nil {
		return "", err
	}
	if err := writer.ProduceSync(ctx, kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr(); err != nil {
		return "", err
	}
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID(name), kgo.ConsumerGroup(name),
		kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return "", err
	}
	defer session.Close()
	var before string
	for _, value := range []string{"c", "d"} { // an abort rewinds the session to the committed offset
		if before, err = pollValues(ctx, session, 2); err != nil {
			return "", err
		}
		if err := errors.Join(session.Begin(), session.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr()); err != nil {
			return "", err
		}
		if _, err := session.End(ctx, value == "d"); err != nil {
			return "", err
		}
	}
	after, err := pollValues(ctx, session, 1)
	if err != nil {
		return "", err
	}
	offset, err := awaitOffset(ctx, kadm.NewClient(writer), name)
	if err != nil {
		return "", err
	}
	err = writer.ProduceSync(ctx, &kgo.Record{Topic: "forbidden"}).FirstErr()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Sprint("forbidden topic: ", err), nil
	}
	return fmt.Sprintf("read %s, then %s, offset %d, forbidden topic denied", before, after, offset), nil
}

// awaitOffset waits for the group's first offset. A commit is acknowledged before its markers are
// written, and until then neither broker lists the partition.
func awaitOffset(ctx context.Context, admin *kadm.Client, name string) (int64, error) {
	for tick := time.Tick(20 * time.Millisecond); ; <-tick {
		committed, err := admin.FetchOffsets(ctx, name)
		if o, listed := committed.Lookup(name, 0); listed || err != nil {
			return o.At, errors.Join(err, o.Err)
		}
	}
}

func pollValues(ctx context.Context, session *kgo.GroupTransactSession, count int) (string, error) {
	var values []string
	for len(values) < count {
		fetches := session.PollRecords(ctx, count-len(values))
		if err := fetches.Err(); err != nil {
			return "", err
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return strings.Join(values, " "), nil
}
