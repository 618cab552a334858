package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/classic"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// describe answers a DescribeGroups; an error is the group's that it concerns.
func (c *Coordinator) describe(req *kmsg.DescribeGroupsRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	whole := async.Gather(len(req.Groups), func() { done(resp) })
	for n, id := range req.Groups {
		c.read(id, func(s *Shard, committed protocol.Offset, _ time.Time) {
			g := s.groups.Describe(committed, id, req.Version)
			if g.ErrorCode != 0 {
				g.ErrorMessage = protocol.ErrorMessage(s.notOfType(committed, id, classic.GroupType))
			}
			resp.Groups[n] = g
			whole()
		}, func(err error) {
			g := kmsg.NewDescribeGroupsResponseGroup()
			g.Group, g.ErrorCode = id, protocol.ErrorCode(err)
			resp.Groups[n] = g
			whole()
		})
	}
}

// describeOne describes a group for a request that expects one type. describe reports whether it has
// found the group; if it has not, or cannot be called, refuse gets the error. done is called last.
func (c *Coordinator) describeOne(
	id, groupType string, describe func(*Shard, protocol.Offset) bool, refuse func(code int16, message *string),
	done func(),
) {
	fail := func(err error) {
		if code := protocol.ErrorCode(err); code == kerr.GroupIDNotFound.Code {
			refuse(code, protocol.ErrorMessage(err))
		} else {
			refuse(code, nil)
		}
		done()
	}
	if id == "" {
		fail(kerr.InvalidGroupID)
		return
	}
	c.read(id, func(s *Shard, committed protocol.Offset, _ time.Time) {
		if !describe(s, committed) {
			fail(s.notOfType(committed, id, groupType))
			return
		}
		done()
	}, fail)
}

// list answers a ListGroups out of the shards that are led here. One that is still loading makes the answer an error: a list with a part missing would pass for the whole.
func (c *Coordinator) list(req *kmsg.ListGroupsRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
	c.shards.ReadAll(func(_ int32, s *Shard, committed protocol.Offset, _ time.Time) {
		resp.Groups = append(resp.Groups, s.list(committed, req)...)
	}, func(err error) {
		if err != nil {
			resp.ErrorCode, resp.Groups = protocol.ErrorCode(err), nil
		}
		done(resp)
	})
}

// deleteGroups answers a DeleteGroups once it is committed; an error is the group's that it concerns.
func (c *Coordinator) deleteGroups(req *kmsg.DeleteGroupsRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(req.Groups))
	whole := async.Gather(len(req.Groups), func() { done(resp) })
	for n, id := range req.Groups {
		answer := func(err error) {
			resp.Groups[n] = kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: protocol.ErrorCode(err)}
			whole()
		}
		c.write(id, func(s *Shard, _ time.Time) runtime.Effects {
			if s.typeOf(id) == s.shares {
				c.deleteShareGroup(id, answer)
				return runtime.Effects{}
			}
			if err := s.mayDelete(id); err != nil {
				answer(err)
				return runtime.Effects{}
			}
			records := append(s.offsets.DeleteGroup(id), s.typeOf(id).Delete(id)...)
			return runtime.Effects{Records: records, Committed: func() { answer(nil) }, Failed: func(err error) { answer(appendError(err)) }}
		}, answer)
	}
}
