package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/phrase"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/registry/api"
)

// Outage is what a Watch knows to be wrong with the cluster. The zero value means nothing.
type Outage struct {
	Via int32 // the broker whose metadata the caller sees
	// OutOfContact is how long Via has been without a leader of the metadata quorum; 0 if it has one.
	OutOfContact time.Duration
	Isolated     bool             // Via is out of contact, but another broker is not
	Silent       []*NoAnswerError // the brokers that the operation has seen live and that do not answer, by id

	Controllers []int32 // as far as Via knows them; set only if it is out of contact
	// Fenced are the brokers that the cluster counts as down. Any and Cause leave them out, because the metadata
	// reflects their absence.
	Fenced []int32
}

// Stale reports whether the metadata is only the last that is known. It then names dead brokers as
// live, as leaders and as in sync, because recording a failure takes a quorum.
func (o Outage) Stale() bool { return o.OutOfContact > 0 }

// Any reports whether anything is wrong.
func (o Outage) Any() bool { return o.Stale() || len(o.Silent) > 0 }

// IsSilent reports whether a broker is one of Silent.
func (o Outage) IsSilent(id int32) bool {
	return slices.ContainsFunc(o.Silent, func(e *NoAnswerError) bool { return e.Node == id })
}

func (o Outage) silentNames() (names []string) {
	for _, e := range o.Silent {
		names = append(names, fmt.Sprintf("node %d (%s)", e.Node, e.Address))
	}
	return names
}

// Cause names the outage in a clause. It is empty if there is none.
func (o Outage) Cause() string {
	var parts []string
	switch {
	case o.Isolated:
		parts = append(parts, fmt.Sprintf("node %d is cut off from the metadata quorum", o.Via))
	case o.Stale():
		parts = append(parts, errQuorumLost.Error())
	}
	if len(o.Silent) == 1 {
		parts = append(parts, o.Silent[0].Error())
	} else if len(o.Silent) > 1 {
		parts = append(parts, phrase.JoinWithAnd(Abbreviate(o.silentNames()))+" do not answer")
	}
	return strings.Join(parts, "; ")
}

// Effect says in a sentence what the outage means for the results that the caller shows.
func (o Outage) Effect() string {
	if o.Stale() {
		return fmt.Sprintf("What is shown is the last state that node %d knows. It may be stale or incomplete, "+
			"and topics, configs, users and nodes cannot be changed.", o.Via)
	}
	return "What is shown may be stale or incomplete."
}

// LostQuorum returns what CheckHealth would find after its timeouts, if the quorum is lost. It names no
// nodes, because a Watch asks neither the fenced brokers nor the nodes that are only controllers.
func (o Outage) LostQuorum() (_ []finding.Finding, lost bool) {
	return finding.List([]finding.Raised{health.NoQuorum(nil)}, ""), o.Stale() && !o.Isolated
}

// Err is the error of an operation that needs the metadata quorum, or nil if the quorum can be reached.
func (o Outage) Err() error {
	switch {
	case o.Isolated:
		return errCutOff
	case o.Stale():
		return errQuorumLost
	}
	return nil
}

var (
	errQuorumLost = errors.New("the metadata quorum is lost")
	errCutOff     = errors.New("the broker is cut off from the metadata quorum; use another one")
)

// NoAnswerError is the error of a request for a broker that cannot be reached.
type NoAnswerError struct {
	Node    int32
	Address string
	cause   error
	final   bool // the request is not to wait for another leader or coordinator
}

func (e *NoAnswerError) Error() string {
	text := fmt.Sprintf("node %d (%s) does not answer", e.Node, e.Address)
	if _, unresolved := errors.AsType[*net.DNSError](e.cause); unresolved {
		return text + ": its host name cannot be resolved"
	}
	op, isDial := errors.AsType[*net.OpError](e.cause)
	if !isDial || op == errSilent || op.Timeout() || errors.Is(op, io.EOF) {
		return text
	}
	if _, fromSocket := errors.AsType[*os.SyscallError](op); fromSocket {
		return text
	}
	return text + ": " + PlainText(op.Err.Error()) // the dialer has a reason of its own
}

// Unwrap returns a dial error, on which franz-go tries another broker if any broker will do.
func (e *NoAnswerError) Unwrap() error { return errSilent }

// Is makes a final error match EPERM, which is a dial error that franz-go does not retry.
func (e *NoAnswerError) Is(target error) bool { return e.final && target == syscall.EPERM }

// Unavailable reports whether err says that a part of the cluster could not be reached or did not
// answer, rather than that it refused the request.
func Unavailable(err error) bool {
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return true
	}
	if code := api.CodeOf(err); code == api.Timeout || code == api.ForwardingFailed || code == api.NoCoordinator {
		return true
	}
	return slices.ContainsFunc([]error{
		errQuorumLost, errCutOff, context.DeadlineExceeded, kgo.ErrRecordTimeout, io.EOF, kerr.RequestTimedOut,
		kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.NotController, kerr.CoordinatorNotAvailable,
		kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.NotEnoughReplicasAfterAppend,
	}, func(target error) bool { return errors.Is(err, target) })
}

const noAnswerInTime = "no answer came in time"

// jargon maps the wording of franz-go and the network stack to the text that replaces it.
var jargon = [][2]string{
	{`request \w+ has \d+ separate shard errors, first: |unable to dial: `, ""},
	{`dial tcp (\S+): connect: connection refused`, "nothing listens at $1"},
	{`(dial|read|write) (tcp|pipe)( \S+)?: ((connect|read|write): )?`, ""},
	{`connection refused`, "nothing listens at that address"},
	{` \(context deadline exceeded\)`, ""},
	{`There is no leader for this topic-partition as we are in the middle of a leadership election\.?`,
		advice[kerr.LeaderNotAvailable]}, // an offline partition may have nobody to elect
	{`context deadline exceeded|i/o timeout|context canceled|client closed`, noAnswerInTime},
	{`connection reset by peer|use of closed network connection|` +
		`broker closed the connection immediately[^;]*|the broker connection has died[^;]*`, "the connection was closed"},
}

var jargonPatterns = sync.OnceValue(func() (patterns []*regexp.Regexp) {
	for _, j := range jargon {
		patterns = append(patterns, regexp.MustCompile(j[0]))
	}
	return patterns
})

// PlainText replaces the wording of socket errors and timeouts in a message.
func PlainText(message string) string {
	for i, j := range jargon {
		message = jargonPatterns()[i].ReplaceAllString(message, j[1])
	}
	return message
}

// Reword returns an error with the given text that wraps cause.
func Reword(text string, cause error) error { return &rewordedError{text, cause} }

// rewordedError is an error with a better message.
type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }

// Plain returns err with PlainText of its message. It returns nil for nil.
func Plain(err error) error {
	if err == nil {
		return nil
	}
	if text := PlainText(err.Error()); text != err.Error() {
		return &rewordedError{text, err}
	}
	return err
}
