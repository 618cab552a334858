package handlers

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	mirror "ottla/internal/meta/mirror/api"
	"ottla/internal/meta/private"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/memnet"
)

func TestEveryPrivateHandlerHasARow(t *testing.T) {
	for tag := range privateHandlers {
		if _, found := private.Lookup(tag); !found {
			t.Errorf("tag %d has no row in private.Table", tag)
		}
	}
}

func privateRequest(tag uint32, body string) kmsg.Request {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, []byte(body))
	return req
}

// heldStore hands the callback of each Ask to the test.
type heldStore struct {
	Storage
	asked chan func([]byte, error)
}

func (s heldStore) Ask(_ func(protocol.Resource) bool, _ []byte, _ bool, done func([]byte, error)) {
	s.asked <- done
}

func TestStorageChangesAreAuditedEvenIfTheClientHasLeft(t *testing.T) {
	for _, c := range []struct {
		body string
		err  error
		want string
	}{
		{`{"op":"drop-table","topic":"t"}`, nil, `request=Storage what="drop-table of topic t" outcome=OK`},
		{`{"op":"release"}`, errors.New("broken"), `request=Storage what=release outcome=broken`},
		{`{"op":"flush"}`, nil, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, store, lines := newBroker(t), heldStore{asked: make(chan func([]byte, error), 1)}, make(auditLines, 10)
			o := b.Options
			o.Storage, o.Audit = store, audit.New(slog.New(slog.NewTextHandler(lines, nil)))
			defer o.Audit.Close()
			b.Handlers = New(o)
			client := b.dialOver(t, memnet.New())
			client.send(2, privateRequest(protocol.StorageCommandTag, c.body))
			done := <-store.asked
			if err := client.conn.Close(); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			done(nil, c.err)
			got := ""
			for len(lines) > 0 {
				got += <-lines
			}
			if !strings.Contains(got, c.want) || (c.want == "") != (got == "") {
				t.Errorf("%s: the audit log has %q, want %q", c.body, got, c.want)
			}
		})
	}
}

func TestInquiriesNeedDescribeWithOrWithoutARow(t *testing.T) {
	for _, tag := range []uint32{private.UsageTag, 20_000} {
		b, lines := newBroker(t), make(auditLines, 10)
		o := b.Options
		o.Audit = audit.New(slog.New(slog.NewTextHandler(lines, nil)))
		defer o.Audit.Close()
		o.Inquiries = map[uint32]Inquiry{tag: func(query []byte, _ func(protocol.Resource) bool) ([]byte, error) {
			return query, nil
		}}
		b.Handlers = New(o)
		c := b.dial(t)
		resp := ask[*kmsg.DescribeClusterResponse](c, 2, privateRequest(tag, "echo"))
		if got := string(tagged.Value(&resp.UnknownTags, tag)); got != "echo" {
			t.Errorf("tag %d: got %q and error %d", tag, got, resp.ErrorCode)
		}
		b.authorizer.deny(protocol.OpDescribe, protocol.Cluster.Type, protocol.Cluster.Name)
		resp = ask[*kmsg.DescribeClusterResponse](c, 2, privateRequest(tag, "echo"))
		if resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code || resp.UnknownTags.Len() > 0 || len(lines) != 1 {
			t.Errorf("tag %d without Describe: got %+v and %d audit lines", tag, resp, len(lines))
		}
	}
}

func TestBlockedInquiriesAreBoundedAndHoldUpNoOtherKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, release := newBroker(t), make(chan struct{})
		o := b.Options
		o.Inquiries = map[uint32]Inquiry{
			private.FindingsTag: func(_ []byte, mayDescribe func(protocol.Resource) bool) ([]byte, error) {
				<-release
				if !mayDescribe(protocol.Cluster) {
					t.Error("the caller has lost its rights")
				}
				return nil, nil
			},
			private.UsageTag: func([]byte, func(protocol.Resource) bool) ([]byte, error) { return nil, nil },
		}
		b.Handlers = New(o)
		for range maxInquiries {
			b.dialOver(t, memnet.New()).send(2, privateRequest(private.FindingsTag, ""))
		}
		synctest.Wait()
		c := b.dialOver(t, memnet.New())
		expect := func(tag uint32, want int16) {
			t.Helper()
			if got := ask[*kmsg.DescribeClusterResponse](c, 2, privateRequest(tag, "")).ErrorCode; got != want {
				t.Errorf("tag %d: got error %d, want %d", tag, got, want)
			}
		}
		expect(private.FindingsTag, kerr.ThrottlingQuotaExceeded.Code)
		expect(private.UsageTag, 0)
		close(release)
		synctest.Wait()
		expect(private.FindingsTag, 0)
	})
}

// failingMirrors fails with the mirror's name as the cause.
type failingMirrors struct{ Mirrors }

func (failingMirrors) Ask(req mirror.Request, done func(mirror.Response, error)) {
	done(mirror.Response{}, errors.New(req.Mirror))
}

func TestTheCauseOfAPrivateRequestsFailureIsCutToFitTheResponse(t *testing.T) {
	b := newBroker(t)
	o := b.Options
	o.Mirrors = failingMirrors{}
	b.Handlers = New(o)
	req := privateRequest(protocol.MirrorCommandTag, `{"mirror":"`+strings.Repeat("a", 1<<15)+`"}`)
	resp := ask[*kmsg.DescribeClusterResponse](b.dial(t), 2, req)
	if resp.ErrorMessage == nil || !strings.HasSuffix(*resp.ErrorMessage, "a...") {
		t.Errorf("got error %d without the start of its cause", resp.ErrorCode)
	}
}
