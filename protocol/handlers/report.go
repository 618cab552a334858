package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// FetchCounter is a Partition that counts what consumers are sent of it.
type FetchCounter interface {
	CountFetched(bytes, records int64)
}

// countFetched counts a read that is part of the response. Other nodes fetch only to measure lag.
func (f *fetchCall) countFetched(r *fetchRead) {
	if _, isNode := f.c.Conn.Peer(); isNode {
		return
	}
	if counter, ok := r.part.(FetchCounter); ok {
		counter.CountFetched(int64(r.result.RecordsSize), max(0, int64(r.from.Next-r.asked.FetchOffset)))
	}
}

// tellReport answers a DescribeCluster request that has protocol.ReportTag, and reports whether req
// is one. Brokers and controllers alike require Describe on the cluster.
func (r *request) tellReport(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) bool {
	query, asked := tagged.Find(&req.UnknownTags, protocol.ReportTag)
	if !asked || (r.Report == nil && r.ReportFor == nil) {
		return false
	}
	if !r.mayCluster(protocol.OpDescribe) {
		r.auditDenial(r.call, protocol.OpDescribe, protocol.Cluster) // for other requests of this row it is optional
		resp.ErrorCode = r.code(kerr.ClusterAuthorizationFailed)
		return true
	}
	history := len(query) > 0 && query[0] == 1
	encoded, err := r.encodeReport(history)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return true
	}
	resp.ClusterID = r.Controller.Image().ClusterID()
	resp.UnknownTags.Set(protocol.ReportTag, encoded)
	return true
}

func (r *request) encodeReport(history bool) ([]byte, error) {
	if r.ReportFor == nil {
		return r.Report(history)
	}
	caller := r.requesterOf(r.call)
	return r.ReportFor(history, func(on protocol.Resource) bool { return caller.permits(protocol.OpDescribe, on) })
}
