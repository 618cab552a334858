package console

import (
	"cmp"
	"fmt"

	"ottla/internal/admin/accessadmin"
	"ottla/internal/admin/clusteradmin"
)

func overviewColumns() columns[*overviewNode] {
	return columns[*overviewNode]{
		"node":     func(n *overviewNode) sortKey { return byNumber(n.ID) },
		"state":    func(n *overviewNode) sortKey { return byFirst(n.Down(), n.Silent(), n.ControllerOnly) },
		"address":  func(n *overviewNode) sortKey { return byText(n.Address) },
		"leaders":  func(n *overviewNode) sortKey { return byNumber(n.Leaders) },
		"replicas": func(n *overviewNode) sortKey { return byNumber(n.Replicas) },
		"uptime": func(n *overviewNode) sortKey {
			if n.Report == nil {
				return sortKey{}
			}
			return byNumber(n.Report.UptimeMs)
		},
		"memory": func(n *overviewNode) sortKey {
			if n.Report == nil {
				return sortKey{}
			}
			return byNumber(n.Report.Memory.ResidentBytes)
		},
		"disks": func(n *overviewNode) sortKey {
			var free int64
			for _, d := range n.Disks() {
				free += d.FreeBytes
			}
			return byNumber(free).onlyIf(n.Report != nil)
		},
	}
}

func nodeColumns() columns[*clusteradmin.NodeState] {
	return columns[*clusteradmin.NodeState]{
		"node":            func(n *clusteradmin.NodeState) sortKey { return byNumber(n.ID) },
		"address":         func(n *clusteradmin.NodeState) sortKey { return byText(n.Address) },
		"rack":            func(n *clusteradmin.NodeState) sortKey { return byText(*cmp.Or(n.Rack, new(""))) },
		"metadata-quorum": func(n *clusteradmin.NodeState) sortKey { return byFirst(n.ActiveController, n.Voter) },
		"replicas":        func(n *clusteradmin.NodeState) sortKey { return byNumber(len(n.Replicas)) },
		"leaderships":     func(n *clusteradmin.NodeState) sortKey { return byNumber(n.Leaderships) },
		"state": func(n *clusteradmin.NodeState) sortKey {
			return byFirst(!n.Registered, n.Fenced, n.NoAnswer, n.SteppedAside != nil, n.Decommissioning, n.Drained, !n.Broker)
		},
	}
}

func replicaColumns() columns[clusteradmin.NodeReplica] {
	type row = clusteradmin.NodeReplica
	return columns[row]{
		"topic":     func(p row) sortKey { return byText(p.Topic) },
		"partition": func(p row) sortKey { return byNumber(p.Partition) },
		"role":      func(p row) sortKey { return byFirst(p.Leader) },
		"state":     func(p row) sortKey { return byFirst(!p.InSync && !p.Adding, !p.InSync, p.Removing) },
	}
}

func reassignmentColumns() columns[clusteradmin.Reassignment] {
	type row = clusteradmin.Reassignment
	return columns[row]{
		"topic":      func(m row) sortKey { return byText(m.Topic) },
		"partition":  func(m row) sortKey { return byNumber(m.Partition) },
		"from-nodes": func(m row) sortKey { return byIDs(m.From) },
		"to-nodes":   func(m row) sortKey { return byIDs(m.To) },
		"progress":   func(m row) sortKey { return byNumber(float64(m.Copied) / float64(max(m.Size, 1))) },
	}
}

func moveColumns() columns[clusteradmin.Move] {
	return columns[clusteradmin.Move]{
		"topic":     func(m clusteradmin.Move) sortKey { return byText(m.Partition.Topic) },
		"partition": func(m clusteradmin.Move) sortKey { return byNumber(m.Partition.Partition) },
		"moves":     func(m clusteradmin.Move) sortKey { return byText(m.Kind) },
		"from":      func(m clusteradmin.Move) sortKey { return byNumber(m.From) },
		"to":        func(m clusteradmin.Move) sortKey { return byNumber(m.To) },
		"why":       func(m clusteradmin.Move) sortKey { return byText(m.Reason) },
	}
}

func brokerConfigColumns() columns[brokerConfig] {
	return columns[brokerConfig]{
		"name":   func(c brokerConfig) sortKey { return byText(c.Name) },
		"value":  func(c brokerConfig) sortKey { return byValue(c.Value) },
		"source": func(c brokerConfig) sortKey { return c.bySource() },
	}
}

func userColumns() columns[*accessadmin.User] {
	type row = *accessadmin.User
	return columns[row]{
		"name":       func(u row) sortKey { return byText(u.Name) },
		"mechanisms": func(u row) sortKey { return byText(fmt.Sprint(u.Passwords)) },
		"keys":       func(u row) sortKey { return byNumber(u.AccessKeys) },
	}
}

func aclColumns() columns[accessadmin.ACL] {
	return columns[accessadmin.ACL]{
		"principal":  func(a accessadmin.ACL) sortKey { return byText(a.Principal) },
		"permission": func(a accessadmin.ACL) sortKey { return byText(accessadmin.Keyword(a.PermissionType)) },
		"operation":  func(a accessadmin.ACL) sortKey { return byText(accessadmin.Keyword(a.Operation)) },
		"resource":   func(a accessadmin.ACL) sortKey { return byText(accessadmin.ACLResource(a)) },
		"host":       func(a accessadmin.ACL) sortKey { return byText(a.Host) },
	}
}

func quotaColumns() columns[*quotaRow] {
	all := columns[*quotaRow]{"applies-to": func(q *quotaRow) sortKey { return byText(accessadmin.FormatEntity(q.Entity)) }}
	for _, kind := range quotaKinds {
		all[kind.Key] = func(q *quotaRow) sortKey {
			value, set := q.Values[kind.Key]
			return byNumber(value).onlyIf(set)
		}
	}
	return all
}
