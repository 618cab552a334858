package config

// The limits on what clients can make the coordinators and the controller keep.
var memoryRows = []row{
	{"ottla.partitions.max", Int, "1000000", ClusterWide, applied, atLeast(0),
		"Maximum number of partitions in the cluster. Beyond it, new topics and partitions are refused, except " +
			"those of internal topics."},
	{"ottla.groups.max.bytes", Long, "1073741824", ClusterWide, applied, atLeast(0),
		"Estimated memory for the classic, consumer and streams groups that a broker coordinates, with their " +
			"committed offsets. An application that fills it gets no new group from three quarters. Under a memory " +
			"limit the default is at most a quarter of that limit."},
	{"ottla.group.members.max.bytes", Long, "536870912", ClusterWide, applied, atLeast(0),
		"Estimated memory for the members of all groups that a broker coordinates, with their subscriptions and " +
			"assignments. Under a memory limit the default is at most an eighth of that limit."},
	{"ottla.share.groups.max.bytes", Long, "100663296", ClusterWide, applied, atLeast(0),
		"Estimated memory for the share groups that a broker coordinates, with the state of their partitions. " +
			"An application that fills it gets no new group from three quarters. Under a memory limit the default " +
			"is at most a sixteenth of that limit."},
	{"ottla.transactional.ids.max.bytes", Long, "1073741824", ClusterWide, applied, atLeast(0),
		"Estimated memory for the transactional ids that a broker coordinates. Beyond it, new ids are refused; " +
			"those of an application that fills it, from seven eighths. " +
			"Under a memory limit the default is at most an eighth of that limit."},
}
