package mirror

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/base/async"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/meta/endpoint"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/meta/report"
	"ottla/internal/mirror/copier"
	"ottla/internal/mirror/groups"
	"ottla/internal/mirror/source"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
)

// Parts holds a broker's components of mirroring. The caller of Open sets all but Service.
type Parts struct {
	*feature.Host
	Groups    *groups.Coordinator // from NewGroups
	Dial      source.DialFunc
	Upload    copier.Store
	SaveTable func(context.Context, protocol.TopicID) error
	Service   *Service
}

// Open opens mirroring.
func (p *Parts) Open() feature.Feature {
	p.Dial = p.restrict(p.Dial)
	service := newService(p)
	service.calls = p.OpenRelay("mirror", relay.Options{Key: peer.KeyMirror, Handle: service.Serve})
	p.Service = service
	p.Metrics.MustRegister(service)
	return feature.Feature{
		Follow: service.Apply, Drain: service.Drain, Findings: service.findings,
		Serve: func(o *handlers.Options) { o.Mirrors = service },
		Report: func(to *report.Node, img *image.Image, _ feature.DescribeCheck) {
			to.HasMirrors = len(img.Mirrors()) > 0
		},
		Stop: feature.Closing(service.Close),
	}
}

// restrict applies ottla.mirror.allow to each connection, and so also to the addresses that a source advertises.
func (p *Parts) restrict(dial source.DialFunc) source.DialFunc {
	allowed, listErr := endpoint.ParseAllowList(p.Static().String(config.MirrorAllow))
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		switch {
		case p.Drill:
			return nil, feature.ErrDrill
		case listErr != nil:
			return nil, listErr
		case len(allowed) > 0 && !allowed.Lists(address):
			return nil, fmt.Errorf("%s of broker %d does not list it", config.MirrorAllow, p.ID)
		}
		return dial(ctx, network, address)
	}
}

// freeBytes returns the space that the log directories have left for records, or -1 if it is not known.
func (p *Parts) freeBytes() (free int64) {
	for _, disk := range p.Logs.Usage() {
		switch {
		case disk.Err != nil:
		case disk.Total == 0:
			return -1
		default:
			free += max(0, disk.Free-disk.FreeMin)
		}
	}
	return free
}

// NewGroups returns the mirrors' side of the group coordinator. The caller sets its Store.
func NewGroups(h *feature.Host) *groups.Coordinator {
	return &groups.Coordinator{
		Image: h.LiveImage, AlterConfigs: h.AlterGroupConfigs,
		CreateTopic: func(ctx context.Context) error { return async.AwaitError(ctx, h.TopicCreator(group.Topic)) },
	}
}

// submit returns once the controller has decided a change and Service.Apply has been given the result.
func (p *Parts) submit(ctx context.Context, c state.Change) error {
	if err := p.saveMirroredTables(ctx, p.Image(), c); err != nil {
		return err
	}
	return p.Decide(ctx, decide.MirrorRequest(c))
}

// mirroredTablesWait ends before the command that deletes a mirror does.
const mirroredTablesWait = 15 * time.Second

// saveMirroredTables commits the tables of the topics that a change deletes with their mirror. The copiers need
// not stop, because the source has every record that arrives later.
func (p *Parts) saveMirroredTables(ctx context.Context, img *image.Image, c state.Change) error {
	if c.Delete == nil || !c.Delete.Topics {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, mirroredTablesWait)
	defer cancel()
	for _, t := range img.MirrorTopics(c.Mirror) {
		if !t.Mirrored() {
			continue
		}
		if err := p.SaveTable(ctx, t.ID); err != nil {
			return protocol.Errorf(kerr.PolicyViolation, "Nothing was deleted, because the Iceberg table of topic %s "+
				"lacks records: %v. To give them up, set the topic's %s to disabled.", t.Name, err, config.IcebergMode)
		}
	}
	return nil
}
