package ingest

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/log/purgatory"
	"ottla/protocol"
)

var (
	errSourceSilent = protocol.Errorf(kerr.RequestTimedOut, "The mirror's source has not answered in time.")
	errNotStoredYet = protocol.Errorf(kerr.RequestTimedOut,
		"The batch was not uploaded to the object store and committed within the request's timeout.")
)

// Pending is a batch that a mirror or the store has taken, and whose result comes later.
type Pending struct {
	// Finished advances to offset 1 when the result is known.
	Finished purgatory.List

	topic  protocol.TopicID
	result produce.Result
	done   chan struct{} // only of a mirror's; closed when the result is known
}

// Foreign reports whether the result is another cluster's answer, which the producer gets unchanged.
func (p *Pending) Foreign() bool { return p.done != nil }

func (p *Pending) finish(r produce.Result) {
	p.result = r
	if p.done != nil {
		close(p.done)
	}
	p.Finished.Advance(1, 0)
}

// Await holds the writer until a Foreign batch has its result. With acks=0, Write returns no others.
func (r *Request) Await(p *Pending) error {
	if err := r.Writer.Hold(p.done); err != nil {
		return err
	}
	return p.result.Err
}

// Result returns the answer for a batch whose wait is over. finished says that p.Finished has advanced.
func (r *Request) Result(p *Pending, finished bool) produce.Result {
	switch {
	case p.Foreign() && finished:
		return p.result
	case p.Foreign():
		return produce.Failed(errSourceSilent)
	case !finished:
		return produce.Failed(errNotStoredYet)
	case p.result.Err != nil:
		result := p.result
		result.Err = r.afterPromotion(p.topic, DeletedMeanwhile(result.Err))
		return result
	}
	result := p.result
	result.Err = r.Router.CheckNotSuperseded(p.topic) // the offset stays, as in every error that follows an append
	return result
}
