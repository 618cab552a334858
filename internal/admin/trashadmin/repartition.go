package trashadmin

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// Repartition is a repartition that the brokers are running.
type Repartition struct {
	Topic        string
	Source, Copy protocol.TopicID
	Partitions   int
}

// AskRepartition begins, finishes or cancels a repartition. It does not wait for the brokers.
func AskRepartition(
	ctx context.Context, cl *kgo.Client, topic string, req topicrestore.RepartitionRequest,
) (Repartition, error) {
	answer, err := call.Send(ctx, cl, trash.Request{Action: trash.Repartition, As: topic, Repartition: req})
	if errors.Is(err, ErrNoTrash) {
		return Repartition{}, errors.New("the broker is an older ottla or another product, which cannot repartition")
	}
	if err != nil || req.Cancel {
		err = admin.ToAlter.Topic(topic).Cannot("repartition topic", err, "")
		return Repartition{}, admin.Needs(err, "read,create,delete", "topic", topic)
	}
	copied := answer.Topics[0]
	return Repartition{Topic: topic, Source: answer.Live, Copy: copied.ID, Partitions: copied.Partitions}, nil
}

// Await passes the state to goOn until that returns false, and returns it. The state is nil once the copy has taken the
// name. It outlasts outages, for which goOn gets no state.
func (r Repartition) Await(
	ctx context.Context, cl *kgo.Client, goOn func(state *topicrestore.Repartition, problem string) bool,
) (*topicrestore.Repartition, error) {
	req := trash.Request{ID: r.Copy, As: r.Topic}
	req.Repartition.Partitions = r.Partitions
	answer, err := followSwap(ctx, cl, "repartition", req, func(status trash.Answer) bool {
		return goOn(status.Repartition, status.Problem)
	})
	return answer.Repartition, err
}
