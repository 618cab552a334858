package decide

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const maxMirrors = 16

// The first mirror skips a random number of producer ids in this range. No cluster counts that far, and two
// clusters that each use a billion ids afterwards overlap with a chance of 1 in 2 million. The ids stay below
// 2^53, which JavaScript clients can represent.
const (
	minProducerIDSkip = 1 << 48
	maxProducerIDSkip = 1 << 52
)

// MirrorRequest returns the request that has the controller decide a change. A refusal is the error of Submit.
// It is an Envelope (key 58), which no listener serves, so a client cannot make a broker pass one on.
func MirrorRequest(c state.Change) kmsg.Request {
	data, err := json.Marshal(c)
	if err != nil {
		panic(err) // every value of a Change has a JSON form
	}
	return &kmsg.EnvelopeRequest{RequestData: data}
}

// changeMirror decides a MirrorRequest.
func (d *decision) changeMirror(req *kmsg.EnvelopeRequest) (Outcome, error) {
	if err := RequireLevel(d.view, record.LevelOfMirrors, "A mirror"); err != nil {
		return Outcome{}, err
	}
	var c state.Change
	if json.Unmarshal(req.RequestData, &c) != nil { // its error could quote a secret
		return Outcome{}, protocol.Errorf(kerr.InvalidRequest, "The change of a mirror is malformed.")
	}
	if err := c.Validate(); err != nil {
		return Outcome{}, err
	}
	d.byMirror, d.Mutations = true, nil // the anonymous user's quota does not pay for it
	if err := d.applyMirrorChange(&c); err != nil {
		return Outcome{}, err
	}
	return d.outcome(req.ResponseKind(), false)
}

func (d *decision) applyMirrorChange(c *state.Change) error {
	m := d.view.Mirror(c.Mirror)
	exists := m != nil && m.ID == c.ID
	switch {
	case c.Create != nil && exists, c.Delete != nil && !exists:
		return nil // a retry
	case c.Create != nil:
		return d.createMirror(c)
	case !exists:
		return protocol.Errorf(kerr.ResourceNotFound, "Mirror %s has been deleted.", c.Mirror)
	case c.Alter != nil:
		return d.alterMirror(*m, c.Alter)
	case c.Delete != nil:
		return d.deleteMirror(m, c.Delete.Topics)
	case c.Phase != "":
		return d.setMirrorPhase(*m, c.Phase)
	case len(c.Topics) > 0:
		return d.followTopics(m, c.Topics)
	case c.Queue != nil:
		return d.noteQueue(m, *c.Queue)
	case len(c.Omissions) > 0:
		return d.noteOmissions(m, c.Omissions)
	case c.ACLs != nil:
		return d.followACLs(m, c.ACLs)
	case len(c.Transitions) > 0:
		return d.moveTopics(m, c.Transitions)
	}
	d.stopPartitions(m, c.Stops)
	d.noteCompactions(m, c.Compactions)
	d.noteWarnings(m, c.Warnings)
	d.noteLeftBehind(m, c.LeftBehind)
	return nil
}

func (d *decision) createMirror(c *state.Change) error {
	m := *c.Create
	m.Name, m.ID, m.Phase, m.CreatedMs = c.Mirror, c.ID, state.Mirroring, d.now.UnixMilli()
	switch {
	case d.view.Mirror(m.Name) != nil:
		return protocol.Errorf(kerr.DuplicateResource, "Mirror %s already exists.", m.Name)
	case m.SourceClusterID == d.view.ClusterID():
		return protocol.Errorf(kerr.InvalidRequest,
			"The source %v has this cluster's id, %s. A cluster cannot mirror itself.", m.Source, m.SourceClusterID)
	case len(d.view.Mirrors()) >= maxMirrors:
		return protocol.Errorf(kerr.PolicyViolation,
			"The cluster has the maximum of %d mirrors. Delete those that are promoted.", maxMirrors)
	}
	skip := minProducerIDSkip + d.Rand.Int64N(maxProducerIDSkip-minProducerIDSkip)
	d.records = slices.Concat(image.MirrorRecords(&m, nil), d.view.RetireProducerIDs(skip))
	return nil
}

func (d *decision) alterMirror(m state.Mirror, a *state.Alteration) error {
	to := a.Apply(m)
	if err := to.Validate(); err != nil {
		return err
	}
	if a.SourceClusterID != "" && a.SourceClusterID != m.SourceClusterID {
		return protocol.Errorf(kerr.InvalidRequest, "Mirror %s copies the cluster %s, but %v belongs to %s.",
			m.Name, m.SourceClusterID, to.Source, a.SourceClusterID)
	}
	before := m.Source.Properties
	if m.Settings == to.Settings && slices.Equal(m.Source.Brokers, to.Source.Brokers) &&
		maps.Equal(before, to.Source.Properties) {
		return nil
	}
	for _, t := range d.view.MirrorTopics(m.Name) {
		if t.Phase == state.Promoting && !t.Forced {
			return protocol.Errorf(kerr.InvalidRequest,
				"Mirror %s cannot be altered while topic %s is being promoted.", m.Name, t.Name)
		}
	}
	d.records = image.MirrorRecords(to, before)
	return nil
}

func (d *decision) deleteMirror(m *state.Mirror, withTopics bool) error {
	for _, t := range d.view.MirrorTopics(m.Name) {
		switch {
		case !t.Mirrored():
		case t.Phase == state.Promoting: // after a failover, it is the only copy
			return protocol.Errorf(kerr.InvalidRequest,
				"Mirror %s cannot be deleted while topic %s is being promoted. Wait for that, or delete the topic.",
				m.Name, t.Name)
		case !withTopics:
			return protocol.Errorf(kerr.InvalidRequest,
				"Topic %s of mirror %s is not promoted. Promote it, or delete it with the mirror (--delete-topics).",
				t.Name, m.Name)
		case !d.broker().Bool("delete.topic.enable"):
			return protocol.Errorf(kerr.TopicDeletionDisabled,
				"Topic %s cannot be deleted, because delete.topic.enable is false. Promote it instead.", t.Name)
		default:
			d.deleteTopic(d.view.TopicByID(t.ID))
		}
	}
	if withTopics {
		d.removeCopiedACLs(m)
	}
	if err := d.releaseQueues(m, withTopics); err != nil {
		return err
	}
	for _, o := range d.view.Omissions(m.Name) {
		o.Lines = nil
		d.records = append(d.records, d.view.OmissionRecords(m.Name, o)...)
	}
	d.records = append(d.records, record.Of(&record.MirrorRemoval{Name: m.Name}))
	return nil
}

func (d *decision) setMirrorPhase(m state.Mirror, to state.Phase) error {
	switch m.Phase {
	case to:
		return nil
	case state.Promoted:
		return protocol.Errorf(kerr.InvalidRequest, "Mirror %s is promoted, which cannot be undone.", m.Name)
	}
	for _, t := range d.view.MirrorTopics(m.Name) {
		if to == state.Promoted && t.Mirrored() {
			return protocol.Errorf(kerr.InvalidRequest, "Topic %s of mirror %s is not promoted.", t.Name, m.Name)
		}
	}
	m.Phase = to
	d.records = image.MirrorRecords(&m, m.Source.Properties)
	return nil
}
