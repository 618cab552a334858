package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// Inquiry answers a tagged field of DescribeCluster for a caller who may describe the cluster. It must
// leave out the topics and groups for which mayDescribe is false.
type Inquiry func(query []byte, mayDescribe func(protocol.Resource) bool) ([]byte, error)

// answerInquiry answers a request that has a tag of Options.Inquiries, and reports whether req is one.
func (r *request) answerInquiry(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) bool {
	var (
		inquiry Inquiry
		asked   uint32
		query   []byte
	)
	req.UnknownTags.Each(func(tag uint32, value []byte) {
		if known := r.Inquiries[tag]; known != nil {
			inquiry, asked, query = known, tag, value
		}
	})
	if inquiry == nil {
		return false
	}
	if !r.mayCluster(protocol.OpDescribe) {
		r.auditDenial(r.call, protocol.OpDescribe, protocol.Cluster) // for other requests of this row it is optional
		resp.ErrorCode = r.code(kerr.ClusterAuthorizationFailed)
		return true
	}
	caller := r.requesterOf(r.call)
	answer, err := inquiry(query, func(on protocol.Resource) bool { return caller.permits(protocol.OpDescribe, on) })
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return true
	}
	resp.UnknownTags.Set(asked, answer)
	return true
}
