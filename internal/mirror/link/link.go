// Package link defines what the parts of a mirror share on one broker.
package link

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// Link is one mirror on one broker. It is replaced, with all parts but the forwarder, when the mirror is altered.
type Link struct {
	// Mirror is as it was when the link was made. Its current Phase is in the image.
	Mirror    *state.Mirror
	Selection state.Selection
	Broker    protocol.BrokerID
	Logger    *slog.Logger
	// MemoryLimit is the node's, in bytes, or 0 if it has none.
	MemoryLimit int64

	// Image returns the metadata that the replicas have applied, and a channel that is closed when there is newer.
	Image func() (*image.Image, <-chan struct{})
	// Submit has the controller decide a change, whose Mirror and ID it fills in. Image shows it afterwards.
	Submit func(context.Context, state.Change) error
	// Progress asks the leaders of this cluster about the topics that are not promoted; about all if none is
	// named. A partition whose leader does not answer is missing.
	Progress func(ctx context.Context, topics ...string) map[protocol.TopicPartition]api.Partition

	// Client is the parts' common client of the source, for short requests.
	Client *kgo.Client
	// NewClient returns one with connections of its own, which the caller closes.
	NewClient func(...kgo.Opt) (*kgo.Client, error)
}

// Coordinator returns the broker that copies topics and ACLs and finishes promotions, or NoBroker. Brokers with
// different images may disagree, so safety never rests on it.
func Coordinator(img *image.Image) protocol.BrokerID { return img.FirstBroker((*image.Broker).Active) }
