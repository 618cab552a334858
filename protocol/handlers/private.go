package handlers

// This file is the one path of ottla's own admin requests, the rows of private.Table:
// authorize → decode → call the feature → audit → write the answer or the error.

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	mirror "ottla/internal/meta/mirror/api"
	"ottla/internal/meta/private"
	"ottla/internal/meta/standing"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// privateHandler is a feature's part of a row.
type privateHandler struct {
	// serve returns the answer, as bytes or as a value for JSON, or else the result of answerLater. An error means
	// that nothing was begun.
	serve func(*privateCall) (any, error)
	when  func(*Options) bool // false: the node ignores the tag; nil: every node serves it

	namesCluster bool // an answer comes with the cluster's id
	tellsCause   bool // the caller may read the text of any error, and not only that of protocol.Errorf
}

// privateHandlers and Options.Inquiries serve all rows but that of protocol.ContactTag.
var privateHandlers = map[uint32]privateHandler{
	protocol.ReportTag:         {serve: tellReport, when: hasReport, namesCluster: true},
	standing.Tag:               {serve: withJSON(tellStanding)},
	protocol.TieredTopicsTag:   {serve: tellTieredTopics},
	mirror.MirroredTopicsTag:   {serve: tellMirroredTopics},
	topicrestore.ListTag:       {serve: tellRestoringTopics},
	protocol.RegistryTag:       {serve: askRegistry, when: func(o *Options) bool { return o.Registry != nil }},
	trash.Tag:                  {serve: withJSON(askTrash), when: hasBroker},
	team.Tag:                   {serve: withJSON(askTeams), when: hasBroker},
	protocol.MirrorCommandTag:  {serve: withJSON(askMirrors), when: hasMirrors, namesCluster: true, tellsCause: true},
	protocol.MirrorStatusTag:   {serve: withJSON(askMirrors), when: hasMirrors, namesCluster: true, tellsCause: true},
	protocol.StorageCommandTag: {serve: askStorage, when: hasStorage, namesCluster: true},
	protocol.StorageStatusTag:  {serve: askStorage, when: hasStorage, namesCluster: true},
	private.TablesTag:          {serve: askTables, when: hasStorage},
	topicrestore.BackupTag:     {serve: withJSON(askBackupList), when: hasBackupList},
	topicrestore.SchemasTag:    {serve: withJSON(askRestoreSchemas), when: hasTopicRestore, tellsCause: true},
	topicrestore.Tag:           {serve: withJSON(askTopicRestore), when: hasTopicRestore, tellsCause: true},
}

// privateCall is one private request on its way.
type privateCall struct {
	*request
	kind    private.Row
	handler privateHandler
	body    []byte // valid until serve returns
	resp    *kmsg.DescribeClusterResponse
	audited *auditedChange
	parked  bool
}

// findPrivate returns the private request in req, or nil if it has none that this node serves.
func (r *request) findPrivate(req *kmsg.DescribeClusterRequest) (c *privateCall) {
	for _, row := range private.Table {
		body, asked := tagged.Find(&req.UnknownTags, row.Tag)
		handler, known := privateHandlers[row.Tag]
		if asked && known && (handler.when == nil || handler.when(&r.Options)) {
			return &privateCall{request: r, kind: row, handler: handler, body: body}
		}
		if asked && r.Inquiries[row.Tag] != nil {
			return r.inquiryCall(row, body)
		}
	}
	// A program that embeds the handlers may have inquiries of its own.
	req.UnknownTags.Each(func(tag uint32, body []byte) {
		if r.Inquiries[tag] != nil {
			c = r.inquiryCall(private.Row{Tag: tag, Name: "inquiry"}, body)
		}
	})
	return c
}

// answer returns the response, or nil if the call is parked.
func (c *privateCall) answer(resp *kmsg.DescribeClusterResponse) kmsg.Response {
	c.resp = resp
	if c.kind.Needs != private.OwnRights && !c.require(c.kind.Needs) {
		resp.ErrorCode = c.code(kerr.ClusterAuthorizationFailed)
		return resp
	}
	c.audited = &auditedChange{log: c.Audit, client: auditedClient(c.call), request: c.kind.Audit}
	if c.kind.Audit != "" {
		c.audited.what = c.kind.Effect(c.body).Change
	}
	answer, err := c.handler.serve(c)
	if c.parked {
		return nil
	}
	if err == nil {
		c.audited.record(nil)
	}
	return c.write(answer, err)
}

// require checks a right on the cluster, and records a denial in the audit log.
func (c *privateCall) require(op protocol.Operation) bool {
	permitted := c.requesterOf(c.call).permits(op, protocol.Cluster)
	if !permitted {
		c.auditDenial(c.call, op, protocol.Cluster)
	}
	return permitted
}

// describeCheck returns a check that records no denial. Any goroutine may call it, also after the response.
func (c *privateCall) describeCheck() func(protocol.Resource) bool {
	caller := c.requesterOf(c.call)
	return func(on protocol.Resource) bool { return caller.permits(protocol.OpDescribe, on) }
}

func (c *privateCall) decode(into any) error {
	if json.Unmarshal(c.body, into) != nil { // its error could quote a secret
		return protocol.Errorf(kerr.InvalidRequest, "The %s request is malformed.", c.kind.Name)
	}
	return nil
}

// keptBody returns the body for a feature that reads it after serve has returned.
func (c *privateCall) keptBody() []byte { return slices.Clone(c.body) }

// withJSON decodes the request for serve.
func withJSON[Q any](serve func(*privateCall, Q) (any, error)) func(*privateCall) (any, error) {
	return func(c *privateCall) (any, error) {
		var req Q
		if err := c.decode(&req); err != nil {
			return nil, err
		}
		return serve(c, req)
	}
}

// answerLater parks the call as await does, and lets finish make the answer. A change is audited when start calls
// back, because it outlives the timeout and the connection.
func answerLater[T any](
	c *privateCall, timeout time.Duration, start func(done func(T, error)), finish func(T, error) (any, error),
) (any, error) {
	c.parked = true
	audited := c.audited
	await(c.request, timeout, func(done func(T, error)) {
		start(func(result T, err error) {
			audited.record(err)
			done(result, err)
		})
	}, func(result T, err error) kmsg.Response { return c.write(finish(result, err)) })
	return nil, nil
}

// asIs is the finish of a result that is the answer already.
func asIs[T any](result T, err error) (any, error) { return result, err }

func (c *privateCall) write(answer any, err error) kmsg.Response {
	encoded, isEncoded := answer.([]byte)
	if err == nil && !isEncoded {
		encoded, err = json.Marshal(answer)
	}
	if err != nil {
		c.resp.ErrorCode, c.resp.ErrorMessage = c.code(err), protocol.ErrorMessage(err)
		if c.handler.tellsCause {
			c.resp.ErrorMessage = protocol.ErrorMessage(protocol.Errorf(kerr.UnknownServerError, "%v", err))
		}
		return c.resp
	}
	if c.handler.namesCluster {
		c.resp.ClusterID = c.Controller.Image().ClusterID()
	}
	c.resp.UnknownTags.Set(c.kind.Tag, encoded)
	return c.resp
}

// auditedChange is the audit record of a private request. The feature may refine it until it calls back.
type auditedChange struct {
	log     *audit.Log
	client  audit.Client
	request string
	what    string // empty: nothing is changed
	refusal string // a failure that the answer carries in place of an error
}

func (a *auditedChange) record(err error) {
	if a.what == "" {
		return
	}
	failure := a.refusal
	if err != nil {
		failure = err.Error()
	}
	a.log.Changed(a.client, a.request, a.what, failure)
}
