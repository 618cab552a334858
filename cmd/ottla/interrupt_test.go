package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
)

// freezer is a listener whose connections drop all requests once it is frozen.
type freezer struct {
	net.Listener
	frozen  atomic.Bool
	dropped chan struct{} // closed when the first bytes have been dropped
	once    sync.Once
}

type freezerConn struct {
	net.Conn
	f *freezer
}

func (f *freezer) Accept() (net.Conn, error) {
	c, err := f.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return freezerConn{c, f}, nil
}

func (c freezerConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err != nil || !c.f.frozen.Load() {
			return n, err
		}
		c.f.once.Do(func() { close(c.f.dropped) })
	}
}

func startFreezableBroker(t *testing.T) (broker, *freezer) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &freezer{Listener: l, dropped: make(chan struct{})}
	b := broker{data: t.TempDir(), address: l.Addr().String()}
	n, err := ottla.Start(t.Context(), ottla.Config{
		Data: b.data, Listen: b.address, Logger: slog.New(slog.DiscardHandler),
		Properties: map[string]string{"group.initial.rebalance.delay.ms": "0"},
		ListenFunc: func(context.Context, string, string) (net.Listener, error) { return f, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return b, f
}

// startCommand runs a command line. signal interrupts it, and returns its exit code and message.
func startCommand(t *testing.T, in io.Reader, out io.Writer, args ...string) (signal func() (int, string)) {
	ctx, interrupt := context.WithCancel(t.Context())
	c := newRoot()
	c.SetArgs(args)
	c.SetIn(in)
	c.SetOut(out)
	ended := make(chan error, 1)
	go func() { ended <- c.ExecuteContext(ctx) }()
	return func() (int, string) {
		interrupt()
		var stderr strings.Builder
		code := report(&stderr, <-ended, true)
		return code, stderr.String()
	}
}

func TestASignalStopsProduceWhoseBufferIsFull(t *testing.T) {
	t.Parallel()
	b, f := startFreezableBroker(t)
	b.ottla(t, "", "topic", "create", "t")
	in, pipe := io.Pipe()
	defer pipe.Close()
	signal := startCommand(t, in, io.Discard, "produce", "t", "-b", b.address)
	write := func(lines int) {
		if _, err := io.WriteString(pipe, strings.Repeat("\n", lines)); err != nil {
			t.Fatal(err)
		}
	}
	write(1)
	b.ottla(t, "", "consume", "t", "-c", "1")
	f.frozen.Store(true)
	write(inputBuffer) // one read, with more than the 50,000 records that the client buffers
	<-f.dropped
	code, said := signal()
	// The freeze may overtake the first acknowledgement, and the signal may overtake the last read.
	var acknowledged, missing int
	_, err := fmt.Sscanf(strings.Replace(said, "records", "record", 1),
		"ottla: interrupted: %d record acknowledged, %d not acknowledged", &acknowledged, &missing)
	if code != 130 || err != nil || acknowledged > 1 || missing == 0 {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestASignalDuringTheFirstConnectionCountsTheWholeFile(t *testing.T) {
	t.Parallel()
	b, f := startFreezableBroker(t)
	f.frozen.Store(true)
	signal := startCommand(t, nil, io.Discard, "produce", "t", "-b", b.address, "-f", inputFile(t, "a\nb\nc"))
	<-f.dropped
	const want = "ottla: interrupted: 0 records acknowledged, 3 not acknowledged " +
		"(3 not sent, 0 may or may not be in the topic)\n"
	if code, said := signal(); code != 130 || said != want {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestASignalStopsAGroupMemberWhoseBrokerIsFrozen(t *testing.T) {
	t.Parallel()
	b, f := startFreezableBroker(t)
	b.ottla(t, "a\n", "produce", "t")
	printed, out := io.Pipe()
	signal := startCommand(t, nil, out, "consume", "t", "-g", "g", "-b", b.address)
	if _, err := printed.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	f.frozen.Store(true) // before the record is printed whole, and so before it can be committed
	if _, err := printed.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if code, said := signal(); code != 1 || !strings.Contains(said, "the coordinator does not answer") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestASignalStopsConsumeWhoseOutputIsNotRead(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.ottla(t, "a\n", "produce", "t")
	printed, out := io.Pipe()
	defer printed.Close()
	signal := startCommand(t, nil, out, "consume", "t", "-b", b.address)
	if _, err := printed.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if code, said := signal(); code != 130 || !strings.Contains(said, "standard output is not being read") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestAFrozenHandshakeEndsWithTheSignalOrTheTimeout(t *testing.T) {
	for signalAfter, want := range map[time.Duration]error{
		time.Second: context.Canceled, time.Hour: context.DeadlineExceeded,
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer time.AfterFunc(signalAfter, interrupt).Stop()
			frozen := kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
				client, server := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, server) }()
				return client, nil
			})
			began := time.Now()
			_, err := (&connection{brokers: []string{"127.0.0.1:1"}}).client(ctx, frozen)
			if took := time.Since(began); !errors.Is(err, want) || took != min(signalAfter, reachTimeout) {
				t.Errorf("%v after %v", err, took)
			}
		})
	}
}
