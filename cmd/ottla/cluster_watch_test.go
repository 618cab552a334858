package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// cancelOn keeps what is written to it, and calls cancel once that contains want.
type cancelOn struct {
	strings.Builder
	want   string
	cancel func()
}

func (w *cancelOn) Write(b []byte) (int, error) {
	n, err := w.Builder.Write(b)
	if strings.Contains(w.String(), w.want) {
		w.cancel()
	}
	return n, err
}

func TestAChangeOfTheReplicationFactorSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	first := startFailingNode(t)
	defer first.stop(t)
	b := broker{address: first.Addr().String()}
	b.ottla(t, "", "topic", "create", "t", "-p", "1", "-r", "1")
	second := startFailingNode(t, b.address)
	second.stop(t)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign("t", 0, []int32{int32(first.NodeID()), int32(second.NodeID())})
	if resp, err := kadm.NewClient(cl).AlterPartitionAssignments(t.Context(), req); err != nil || resp.Error() != nil {
		t.Fatal(resp, err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	stderr := &cancelOn{want: "node 2, which is to take replicas, is down", cancel: cancel}
	c := newRoot()
	c.SetArgs([]string{"topic", "alter", "t", "-r", "2", "-b", b.address})
	c.SetOut(io.Discard)
	c.SetErr(struct{ io.Writer }{stderr}) // hides the builder's WriteString
	if err := c.ExecuteContext(ctx); err == nil || !strings.Contains(stderr.String(), stderr.want) {
		t.Errorf("%v\n%s", err, stderr.String())
	}
}
