package handlers

// DeleteACLs (key 31), versions 0 to 3 as DescribeACLs: removes the ACLs that match filters, and
// lists them (KIP-140). The controller removes them atomically. They are out of force on this node
// when it answers. The filters of a team's owner match only inside its prefix.
//
// Differs from Apache Kafka: a filter with the code UNKNOWN is INVALID_REQUEST, where Kafka closes
// the connection.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/acl"
)

func deleteACLs(r *request, req *kmsg.DeleteACLsRequest) kmsg.Response {
	fail := func(err error) kmsg.Response {
		resp := kmsg.NewPtrDeleteACLsResponse()
		for range req.Filters {
			resp.Results = append(resp.Results,
				kmsg.DeleteACLsResponseResult{ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err)})
		}
		return resp
	}
	s, err := r.checkACLAccess(protocol.OpAlter, "No Authorizer is configured.")
	if err != nil {
		return fail(err)
	}
	if !s.wholeCluster {
		return s.deleteOwnACLs(req, fail)
	}
	return submit(r, int32(defaultTimeout.Milliseconds()), req, func(resp *kmsg.DeleteACLsResponse, err error) kmsg.Response {
		if err != nil {
			return fail(err)
		}
		for i := range resp.Results {
			r.call.Reply.SetError(resp.Results[i].ErrorCode)
		}
		return resp
	})
}

// maxOwnerSearches bounds an owner's filters that name no single ACL, each of which is compared with all ACLs.
const maxOwnerSearches = 64

// deleteOwnACLs gives the controller one exact filter for each ACL that an owner's filters match, and may delete.
func (s reach) deleteOwnACLs(req *kmsg.DeleteACLsRequest, fail func(error) kmsg.Response) kmsg.Response {
	exact := &kmsg.DeleteACLsRequest{Version: req.Version}
	var origins []int // of each exact filter, in req
	searches := 0
	for i := range req.Filters {
		filter := acl.DeleteFilter(&req.Filters[i])
		if _, isExact := filter.OnlyACL(); !isExact {
			searches++
		}
		if searches > maxOwnerSearches {
			return fail(protocol.Errorf(kerr.InvalidRequest, "Send at most %d filters with wildcards at a time.", maxOwnerSearches))
		}
		matches, err := s.changeableACLs(&filter)
		if err != nil {
			return fail(err)
		}
		for _, a := range matches {
			exact.Filters, origins = append(exact.Filters, a.DeleteFilter()), append(origins, i)
		}
	}
	timeoutMs := int32(defaultTimeout.Milliseconds())
	return submit(s.r, timeoutMs, exact, func(decided *kmsg.DeleteACLsResponse, err error) kmsg.Response {
		if err != nil {
			return fail(err)
		}
		resp := &kmsg.DeleteACLsResponse{Results: make([]kmsg.DeleteACLsResponseResult, len(req.Filters))}
		for n, result := range decided.Results {
			merged := &resp.Results[origins[n]]
			merged.MatchingACLs = append(merged.MatchingACLs, result.MatchingACLs...)
		}
		return resp
	})
}

// changeableACLs returns what a filter matches inside the caller's teams. An exact filter needs no search, so it also
// finds an ACL that another broker has just created.
func (s reach) changeableACLs(filter *acl.Filter) (matches []acl.ACL, _ error) {
	if err := filter.Validate(); err != nil {
		return nil, err
	}
	if a, isExact := filter.OnlyACL(); isExact {
		return []acl.ACL{a}, s.checkACLChange(a)
	}
	for a := range s.r.Controller.Image().ACLs().Matching(filter) {
		if !s.hasPattern(a.Pattern) {
			continue
		}
		if err := s.checkACLChange(a); err != nil {
			return nil, err
		}
		matches = append(matches, a)
	}
	return matches, nil
}
