//go:build clients

package clients

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// kerberosJob writes one record. Only the user with the topic's name may write to a topic.
type kerberosJob struct{ listener, principal, service, topic, result string }

func TestKerberosLoginsSayTheSame(t *testing.T) {
	libs, r := kafkaLibs(t), startRealm(t)
	brokers := []*securedBroker{r.startBroker(t, libs, "ottla"), r.startBroker(t, libs, "kafka")}
	alice := kerberosJob{"MAIN", "alice", "kafka", "alice", "written"}
	r.check(t, libs, brokers, alice,
		kerberosJob{"MAIN", "bob", "kafka", "alice", "denied"},
		kerberosJob{"MAIN", "alice/laptop", "kafka", "alice", "written"},
		kerberosJob{"MAIN", "ETL/Night", "kafka", "etl-night", "written"},
		kerberosJob{"MAIN", "bob", "kafka", "rob", "denied"},
		kerberosJob{"OTHER", "bob", "kafka", "rob", "written"},
		kerberosJob{"MAIN", "alice", "web", "alice", "refused"},
	)
	// If no rule matches, Apache Kafka only closes the connection, and its clients try again.
	r.check(t, libs, brokers[:1], kerberosJob{"OTHER", "alice", "kafka", "alice", "refused"})

	for _, cipher := range []string{"aes128-cts", "aes128-sha2", "aes256-sha2"} {
		t.Log("rotating the key to", cipher)
		r.admin(t, "ktadd -k kafka.keytab -e "+cipher+":normal kafka/localhost")
		r.admin(t, "setstr kafka/localhost session_enctypes "+cipher)
		r.check(t, libs, brokers, alice)
	}
	r.admin(t, "cpw -randkey kafka/localhost")
	alice.result = "refused"
	r.check(t, libs, brokers, alice)
}

// realm is the directory of a running KDC, with its krb5.conf and the keytabs.
type realm string

func startRealm(t *testing.T) realm {
	r, address := realm(t.TempDir()), unusedAddress(t)
	r.fillIn(t, r.file("krb5.conf"), "{KDC}", address)
	r.fillIn(t, r.file("jaas.conf"))
	r.run(t, "/usr/sbin/kdb5_util", "create", "-s", "-P", "master-secret")
	for _, name := range []string{"kafka/localhost", "web/localhost", "alice", "alice/laptop", "bob", "ETL/Night"} {
		r.admin(t, "addprinc -randkey "+name)
	}
	r.admin(t, "ktadd -k kafka.keytab kafka/localhost")
	r.admin(t, "ktadd -k users.keytab alice alice/laptop bob ETL/Night")
	kdc := r.command(t.Context(), "/usr/sbin/krb5kdc", "-n")
	need(t, kdc.Start())
	t.Cleanup(func() { _ = kdc.Wait() }) // the context has killed it
	for tick, deadline := time.Tick(10*time.Millisecond), time.Now().Add(patience); ; <-tick {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			need(t, conn.Close())
			return r
		}
		if time.Now().After(deadline) {
			t.Fatal("the KDC has not started:", err)
		}
	}
}

func (r realm) file(name string) string { return filepath.Join(string(r), name) }

// fillIn writes the file of the same name in testdata/kerberos to path.
func (r realm) fillIn(t *testing.T, path string, values ...string) {
	text, err := os.ReadFile(filepath.Join("testdata/kerberos", filepath.Base(path)))
	need(t, err)
	filled := strings.NewReplacer(append(values, "{realm}", string(r))...).Replace(string(text))
	need(t, os.WriteFile(path, []byte(filled), 0o600))
}

// environment keeps every program away from the host's Kerberos files.
func (r realm) environment() []string {
	conf := r.file("krb5.conf")
	java := "-Djava.security.krb5.conf=" + conf + " -Djava.security.auth.login.config=" + r.file("jaas.conf")
	return append(os.Environ(), "KRB5_CONFIG="+conf, "KRB5_KDC_PROFILE="+conf, "KRB5CCNAME="+r.file("tickets"),
		"JDK_JAVA_OPTIONS="+java, "KAFKA_OPTS="+java)
}

func (r realm) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = string(r), r.environment()
	return cmd
}

func (r realm) run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := r.command(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}

func (r realm) admin(t *testing.T, query string) {
	t.Helper()
	r.run(t, "/usr/sbin/kadmin.local", strings.Fields("-p admin "+query)...)
}

func (r realm) startBroker(t *testing.T, libs kafka.Libs, name string) *securedBroker {
	dir := t.TempDir()
	b := &securedBroker{
		broker: &broker{name: name}, file: filepath.Join(dir, "server.properties"), listeners: map[string]string{},
	}
	values := []string{"{data}", filepath.Join(dir, "data")}
	for _, listener := range []string{"MAIN", "OTHER", "CONTROLLER"} {
		_, port, _ := net.SplitHostPort(unusedAddress(t))
		b.listeners[listener] = "localhost:" + port // the host of the brokers' principal
		values = append(values, "{"+listener+"}", b.listeners[listener])
	}
	b.address = b.listeners["MAIN"]
	r.fillIn(t, b.file, values...)
	cmd := exec.Command(process.Binary, "serve", "--config", b.file, "--http", unusedAddress(t))
	if name == "kafka" {
		format := libs.Tool(t.Context(), "256m", "kafka.tools.StorageTool",
			"format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", b.file)
		r.run(t, format.Path, format.Args[1:]...)
		cmd = libs.Tool(context.Background(), "384m", "kafka.Kafka", b.file)
	}
	cmd.Env = r.environment()
	b.launch(t, cmd)
	for _, user := range []string{"alice", "etl-night", "rob"} {
		_, err := b.admin.CreateTopic(t.Context(), 1, 1, nil, user)
		need(t, err)
		b.allow(t, kadm.NewACLs().Allow("User:"+user).Topics(user), kadm.OpWrite)
	}
	b.catchUp(t)
	return b
}

// check runs each job on each broker, with librdkafka and with the Java client.
func (r realm) check(t *testing.T, libs kafka.Libs, brokers []*securedBroker, jobs ...kerberosJob) {
	t.Helper()
	args, want := []string{r.file("users.keytab")}, map[string]string{}
	for _, b := range brokers {
		for _, j := range jobs {
			if got := r.kcat(t, b, j); got != j.result {
				t.Errorf("librdkafka on %s, %v: %s", b.name, j, got)
			}
			job := strings.Join([]string{b.listeners[j.listener], j.principal, j.service, j.topic}, " ")
			args = append(args, job)
			want[job+": "+j.result] = b.name
		}
	}
	java := libs.Program(t.Context(), compiled(t, libs), "KerberosLogin", args...)
	java.Env = r.environment()
	out, err := java.CombinedOutput()
	t.Logf("%s", out)
	need(t, err)
	for line, broker := range want {
		if !strings.Contains(string(out), line) {
			t.Errorf("Java on %s does not say %q", broker, line)
		}
	}
}

func (r realm) kcat(t *testing.T, b *securedBroker, j kerberosJob) string {
	r.run(t, "kinit", "-k", "-t", "users.keytab", j.principal)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := r.command(ctx, kcat, "-P", "-b", b.listeners[j.listener], "-t", j.topic,
		"-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.kerberos.service.name="+j.service,
		"-X", "sasl.kerberos.min.time.before.relogin=0", "-X", "broker.address.family=v4")
	cmd.Stdin = strings.NewReader("librdkafka\n")
	switch out, err := cmd.CombinedOutput(); {
	case err == nil:
		return "written"
	case strings.Contains(string(out), "Topic authorization failed"):
		return "denied"
	case strings.Contains(string(out), "SASL authentication error"):
		return "refused"
	default:
		return string(out)
	}
}
