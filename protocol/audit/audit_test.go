package audit

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

func from(host byte, port uint16) Client {
	return Client{Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, host}), port), Listener: "CLIENTS"}
}

func TestAFloodHidesNeitherOtherKindsNorOtherClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := New(slog.New(slog.NewTextHandler(&out, nil)))
		for port := range uint16(1000) {
			l.LoginFailed(from(1, port), "PLAIN", "flood", "wrong password")
			l.Changed(from(1, port), "CreateTopics", "flood", "TOPIC_ALREADY_EXISTS")
		}
		l.LoginFailed(from(2, 1), "PLAIN", "other", "wrong password")
		l.Denied(from(1, 1), "Fetch", protocol.OpRead, protocol.Cluster)
		l.Changed(from(1, 1), "DeleteTopics", "delete topic a", "")
		time.Sleep(window)
		synctest.Wait()
		l.LoginFailed(from(1, 1), "PLAIN", "later", "wrong password")
		for text, want := range map[string]int{
			"user=flood": 10, "what=flood": 20, "user=other": 1, "audit=denied": 1, "outcome=OK": 1, "user=later": 1,
			"audit=login_failed suppressed=990\n": 1, "audit=change_failed suppressed=980\n": 1, "suppressed=": 2,
		} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%q is logged %d times, want %d", text, got, want)
			}
		}
	})
}

func TestManyClientsTogetherAreLimitedAndCloseReportsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := New(slog.New(slog.NewTextHandler(&out, nil)))
		for host := range byte(250) {
			l.Denied(from(host, 1), "Fetch", protocol.OpRead, protocol.Cluster)
		}
		l.Close()
		if got := out.String(); strings.Count(got, "\n") != 201 || !strings.HasSuffix(got, "suppressed=50\n") {
			t.Errorf("logged:\n%s", got)
		}
	})
}

func TestARefusalNamesTheRuleButNotTheContent(t *testing.T) {
	var out strings.Builder
	l := New(slog.New(slog.NewTextHandler(&out, nil)))
	defer l.Close()
	for _, code := range []*kerr.Error{kerr.InvalidRecord, kerr.InvalidTimestamp} {
		cause := protocol.Errorf(code, "the value does not match schema 1: #/ann@example.com: no such property")
		l.Refused(from(1, 1), Refusal{Cause: &protocol.RuleError{Rule: "the value does not match schema 1", Err: cause}})
		l.Refused(from(2, 1), Refusal{Cause: protocol.Errorf(code, "a mirror's source dislikes ann@example.com")})
	}
	if strings.Count(out.String(), `reason="the value does not match schema 1"`) != 2 ||
		strings.Contains(out.String(), "ann@") {
		t.Errorf("the log has:\n%s", out.String())
	}
}

func TestANoisyProducerHidesNoOtherRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := New(slog.New(slog.NewTextHandler(&out, nil)))
		refuse := func(host byte, clientID, topic, code string) {
			c := from(host, 1)
			c.ClientID = clientID
			l.Refused(c, Refusal{Topic: topic, Code: code})
		}
		for i := range 1000 {
			refuse(1, "repeats", "t", "A")
			refuse(1, "roams", fmt.Sprint(i), "A")
			refuse(2, fmt.Sprint("renames", i), "t", "A")
		}
		refuse(1, "repeats", "t", "B")
		refuse(1, "neighbor", "t", "A")
		refuse(3, "stranger", "t", "A")
		l.Close()
		for text, want := range map[string]int{
			"=repeats": 4, "=roams": 20, "=renames": 50, "error=B": 1, "=neighbor": 1, "=stranger": 1,
			"suppressed=2927": 1,
		} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%q is logged %d times, want %d", text, got, want)
			}
		}
	})
}
