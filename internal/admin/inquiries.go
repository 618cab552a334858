package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/private"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// BrokerAnswer is one broker's answer to a question that all were asked.
type BrokerAnswer[T any] struct {
	Broker   int32
	Answer   T
	Received time.Time
	Err      error // as NodeReport.Err; ErrNoReport means that the broker's release lacks the question
}

// ReadSeries asks every broker for its share of a series, or of the topics' rates.
func ReadSeries(ctx context.Context, cl *kgo.Client,
	query report.SeriesQuery) ([]BrokerAnswer[report.SeriesAnswer], error) {
	return inquire[report.SeriesAnswer](ctx, cl, protocol.SeriesTag, query)
}

// ReadUsage asks every broker who loads it.
func ReadUsage(ctx context.Context, cl *kgo.Client) ([]BrokerAnswer[report.Usage], error) {
	return inquire[report.Usage](ctx, cl, private.UsageTag, struct{}{})
}

// inquire returns the answers of all registered brokers, by id. It fails only if they cannot be listed.
func inquire[T any](ctx context.Context, cl *kgo.Client, tag uint32, query any) ([]BrokerAnswer[T], error) {
	encoded, err := json.Marshal(query)
	if err != nil {
		return nil, err
	}
	described, err := DescribeEndpoints(ctx, cl, BrokerEndpoints)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, ReportTimeout)
	defer cancel()
	answers := make([]BrokerAnswer[T], len(described.Brokers))
	async.Each(NodesToAsk(described.Brokers), func(i int, n NodeReport) {
		a := &answers[i]
		if a.Broker, a.Err = n.ID, n.Err; a.Err == nil {
			a.Err = a.read(ctx, cl.Broker(int(n.ID)), tag, encoded)
		}
	})
	return answers, nil
}

func (a *BrokerAnswer[T]) read(ctx context.Context, broker kmsg.Requestor, tag uint32, query []byte) error {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tag, query)
	resp, err := req.RequestWith(ctx, broker)
	if a.Received = time.Now(); err != nil {
		return Plain(err)
	}
	if err := ErrorWithMessage(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	encoded := tagged.Value(&resp.UnknownTags, tag)
	if encoded == nil {
		return ErrNoReport
	}
	if err := json.Unmarshal(encoded, &a.Answer); err != nil {
		return fmt.Errorf("cannot decode the broker's answer: %w", err)
	}
	return nil
}

// BrokerAbsence says why a broker has not answered, as the start of a sentence.
func BrokerAbsence(id int32, err error) string {
	switch {
	case errors.Is(err, ErrNoReport):
		return fmt.Sprintf("Node %d is another product or an older ottla", id)
	case errors.Is(err, ErrFenced):
		return fmt.Sprintf("Node %d is down", id)
	case Unavailable(err):
		return fmt.Sprintf("Node %d does not answer", id)
	}
	return fmt.Sprintf("The request to node %d has failed (%v)", id, err)
}
