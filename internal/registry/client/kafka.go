package client

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/internal/registry/api"
	"ottla/protocol"
)

// maxTagBytes leaves room for the request's header in the 1 MiB that a broker reads of a DescribeCluster.
const maxTagBytes = 1<<20 - 1<<10

// ErrNoRegistry is the error for a broker that ignores protocol.RegistryTag.
var ErrNoRegistry = errors.New("the broker has no built-in schema registry: it is an older ottla or another product")

// OverKafka returns a client of the registry of the cluster that cl, such as a *kgo.Client, is connected
// to. cl may repeat a request whose connection breaks, which is harmless for all methods of Client.
func OverKafka(cl kmsg.Requestor) Client {
	return func(ctx context.Context, r api.Request) (api.Response, error) {
		tag := r.AppendTo(nil)
		if len(tag) > maxTagBytes {
			return api.Response{}, api.Errorf(api.SchemaTooLarge, "the request has %d bytes, and the Kafka protocol "+
				"carries at most %d; send it to the registry's HTTP address", len(tag), maxTagBytes)
		}
		req := kmsg.NewPtrDescribeClusterRequest()
		req.UnknownTags.Set(protocol.RegistryTag, tag)
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return api.Response{}, err
		}
		answer := tagged.Value(&resp.UnknownTags, protocol.RegistryTag)
		if answer == nil {
			return api.Response{}, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), ErrNoRegistry)
		}
		return api.ParseResponse(answer)
	}
}
