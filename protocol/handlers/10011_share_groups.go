package handlers

// ShareGroups (key 10011), version 0: a partition's leader asks a group coordinator which share groups
// consume some topics. Only nodes of the cluster may call it. internal/queue/retention defines both bodies; an
// empty response means that the coordinator did not answer in time.

import "ottla/protocol/server"

func hasShareGroups(o *Options) bool { return o.Nodes != nil && o.Nodes.ShareGroups != nil }

func (h *Handlers) shareGroups(row *row, c *server.Call) { h.serveOpaque(row, c, h.Nodes.ShareGroups) }
