// Package private has the table of ottla's own admin requests, which travel as tagged fields of DescribeCluster and
// are answered under the same tag. Brokers dispatch, authorize and audit by it. Tools learn from it what they may
// send in an outage.
package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	mirror "ottla/internal/meta/mirror/api"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

const (
	// FindingsTag asks a broker for its findings.
	FindingsTag = 10_008
	// UsageTag asks a broker who loads it.
	UsageTag = 10_009
	// StopStateTag asks a node whether it is stopping. The answer is one byte, a safestop.State.
	StopStateTag = 10_040
)

// OwnRights, in Row.Needs, says that the feature checks the caller's rights, which depend on what is asked.
// It is not the zero value, so that a row cannot leave its right out by accident.
const OwnRights protocol.Operation = -1

// Row describes the requests with one tag.
type Row struct {
	Tag       uint32
	Name      string
	Needs     protocol.Operation // on the cluster, or OwnRights
	AnyBroker bool               // all brokers answer alike; otherwise the request is for the one that gets it
	// Audit names the row's changes in the audit log. It is empty if there are none, or the feature logs them.
	Audit string

	effect func(body []byte) Effect // nil if all requests only read
}

// Effect is what one request does. The zero value is a read that works without the metadata quorum.
type Effect struct {
	Change      string // describes the change without secrets; empty for a read
	NeedsQuorum bool
}

// Table has all rows. Of several tags in one request, a broker answers the first here that it serves. The report must
// stay first: a stale node admits every request that asks for it.
var Table = []Row{
	{Tag: protocol.ReportTag, Name: "report", Needs: protocol.OpDescribe},
	{Tag: protocol.SeriesTag, Name: "series", Needs: protocol.OpDescribe},
	{Tag: FindingsTag, Name: "findings", Needs: protocol.OpDescribe},
	{Tag: UsageTag, Name: "usage", Needs: protocol.OpDescribe},
	{Tag: StopStateTag, Name: "stop state", Needs: protocol.OpDescribe},
	{Tag: standing.Tag, Name: "standing", Needs: OwnRights},
	{Tag: protocol.TieredTopicsTag, Name: "tiered topics", Needs: OwnRights},
	{Tag: mirror.MirroredTopicsTag, Name: "mirrored topics", Needs: OwnRights, AnyBroker: true},
	{Tag: topicrestore.ListTag, Name: "restoring topics", Needs: OwnRights, AnyBroker: true},
	{Tag: topicrestore.BackupTag, Name: "backup list", Needs: OwnRights, AnyBroker: true},
	{Tag: protocol.RegistryTag, Name: "schema registry", Needs: OwnRights, AnyBroker: true, effect: registryEffect},
	{Tag: trash.Tag, Name: "trash", Needs: OwnRights, AnyBroker: true, Audit: "Trash", effect: fromJSON(trashEffect)},
	{Tag: protocol.MirrorCommandTag, Name: "mirror command", Needs: protocol.OpAlter, AnyBroker: true,
		Audit: "Mirror", effect: fromJSON(mirrorEffect)},
	{Tag: protocol.MirrorStatusTag, Name: "mirror status", Needs: protocol.OpDescribe, AnyBroker: true},
	{Tag: protocol.StorageCommandTag, Name: "storage command", Needs: protocol.OpAlter,
		Audit: "Storage", effect: fromJSON(storageEffect)},
	{Tag: protocol.StorageStatusTag, Name: "storage status", Needs: protocol.OpDescribe},
	{Tag: TablesTag, Name: "tables", Needs: OwnRights},
	{Tag: topicrestore.Tag, Name: "topic restore", Needs: OwnRights,
		Audit: "RestoreTopic", effect: fromJSON(restoreEffect)},
	{Tag: topicrestore.SchemasTag, Name: "schema restore", Needs: OwnRights, AnyBroker: true,
		Audit: "RestoreSchemas", effect: fromJSON(schemasEffect)},
	{Tag: team.Tag, Name: "teams", Needs: OwnRights, AnyBroker: true, Audit: "Team", effect: fromJSON(teamEffect)},
	// Its answer comes with the ordinary response, and does not replace it.
	{Tag: protocol.ContactTag, Name: "contact", Needs: OwnRights},
}

// Lookup returns the row of a tag.
func Lookup(tag uint32) (Row, bool) {
	for _, row := range Table {
		if row.Tag == tag {
			return row, true
		}
	}
	return Row{}, false
}

// Find returns the first row whose tag a DescribeCluster request has, and the tag's value.
func Find(tags *kmsg.Tags) (row Row, body []byte, found bool) {
	for _, row := range Table {
		if body, found := tagged.Find(tags, row.Tag); found {
			return row, body, true
		}
	}
	return Row{}, nil, false
}

// Effect returns what the request with this body does.
func (r Row) Effect(body []byte) Effect {
	if r.effect == nil {
		return Effect{}
	}
	return r.effect(body)
}
