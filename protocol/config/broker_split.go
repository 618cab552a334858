package config

// The cluster-wide configs in which a cluster records that a second one was bootstrapped beside it.
const (
	SplitNodes     = "ottla.split.nodes"
	SplitClaimedBy = "ottla.split.claimed.by"
)

var splitRows = []row{
	{SplitNodes, List, "", ClusterWide, applied, nil,
		"Node ids that another cluster uses too, each as ID@HOST:PORT with the address of a node of that cluster. " +
			"Set by the cluster, and reported by 'ottla cluster health'."},
	{SplitClaimedBy, String, "", ClusterWide, applied, nil,
		"The cluster, as CLUSTER-ID@HOST:PORT, in the place of whose node this one was bootstrapped. While it is " +
			"set, this cluster refuses writes. Set by the cluster, and reported by 'ottla cluster health'."},
}
