package shop

// This file tries the options, the errors, many tests at once, and a runner that is killed.

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottlatest"
)

func TestSecured(t *testing.T) {
	kafka := ottlatest.Start(t, ottlatest.Options{Nodes: 3, Secure: true})
	login := func(password string) *kgo.Client {
		return client(t, kafka, kgo.DialTLSConfig(kafka.TLSConfig()),
			kgo.SASL(scram.Auth{User: kafka.Security.Username, Pass: password}.AsSha512Mechanism()))
	}
	fault := kafka.LoseResponse("Produce", ottlatest.Times(1))
	must(t, send(t, login(kafka.Security.Password), "a"))
	equal(t, fault.End(), 1)
	equal(t, values(kafka), "a")
	wantError(t, login("wrong").Ping(t.Context()), kerr.SaslAuthenticationFailed)
	equal(t, kafka.ClientSettings.Librdkafka["ssl.ca.location"], kafka.Security.CAFile)
}

func TestPortAdvertiseAndSettings(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	port := free.Addr().(*net.TCPAddr).Port
	must(t, free.Close())
	kafka := ottlatest.Start(t, ottlatest.Options{Port: port, Advertise: []string{fmt.Sprint("localhost:", port)},
		Settings: map[string]string{"num.partitions": "2", "ottla.cluster.secret": "long-enough-${for}-a-cluster"}})
	cl := client(t, kafka)
	must(t, send(t, cl, "a"))
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl)
	must(t, err)
	equal(t, fmt.Sprint(metadata.Brokers[0].Host, ":", metadata.Brokers[0].Port), fmt.Sprint("localhost:", port))
	equal(t, len(metadata.Topics[0].Partitions), 2)
	equal(t, kafka.TLSConfig(), nil)
}

// failing keeps the message of Fatal, and does not fail the test.
type failing struct {
	testing.TB
	message string
}

func (f *failing) Fatal(args ...any) {
	f.message = fmt.Sprint(args...)
	runtime.Goexit()
}

func TestErrorsFailTheTestAndNameTheCause(t *testing.T) {
	for cause, call := range map[string]func(testing.TB){
		"num.partitions": func(t testing.TB) {
			ottlatest.Start(t, ottlatest.Options{Settings: map[string]string{"num.partitions": "many"}})
		},
		"no answer":           func(t testing.TB) { ottlatest.Start(t, ottlatest.Options{Timeout: time.Nanosecond}) },
		"no node 4":           func(t testing.TB) { shared.Use(t).Kill(4) },
		"NOT_ENOUGH_REPLICAS": func(t testing.TB) { shared.Use(t).Fail("Produce", "REBALANCE_IN_PROGRESS") },
		"has not caught up": func(t testing.TB) {
			shared.Use(t).AwaitCaughtUp("nobody", ottlatest.Timeout(100*time.Millisecond))
		},
	} {
		t.Run(cause, func(t *testing.T) {
			f := &failing{TB: t}
			var done sync.WaitGroup
			done.Go(func() { call(f) })
			done.Wait()
			if !strings.Contains(f.message, cause) {
				t.Errorf("the test fails with %q", f.message)
			}
		})
	}
}

// Each test leaves a record and a fault behind, which no other may see.
func TestMany(t *testing.T) {
	pool, err := ottlatest.Share(ottlatest.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, pool.Close()) })
	for i := range 200 {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			kafka := pool.Use(t)
			must(t, send(t, client(t, kafka), t.Name()))
			equal(t, values(kafka), t.Name())
			kafka.Fail("Produce", "TOPIC_AUTHORIZATION_FAILED")
		})
	}
}

func TestWaitsToBeKilled(t *testing.T) {
	if os.Getenv("STARTED") == "" {
		t.Skip("needs STARTED")
	}
	shared.Use(t).Pause(2)
	must(t, os.WriteFile("../"+os.Getenv("STARTED"), []byte(strconv.Itoa(os.Getpid())), 0o644))
	time.Sleep(time.Hour)
}
