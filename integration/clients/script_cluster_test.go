//go:build clients

package clients

import "slices"

const (
	features = "org.apache.kafka.tools.FeatureCommand"
	quorum   = "org.apache.kafka.tools.MetadataQuorumCommand"
)

// clusterSteps administer the cluster itself. They change nothing that is there, and say the same however many nodes there are, but for the lines about voters and endpoints.
func clusterSteps() []step {
	return slices.Concat(featureSteps(), quorumSteps(), voterSteps(), registrationSteps())
}

func featureSteps() []step {
	const to = "--bootstrap-server $B "
	return []step{
		{name: "features", tool: features, args: to + "describe"},
		{name: "upgrade metadata.version to what it is", tool: features, args: to + "upgrade --metadata 4.4"},
		{name: "upgrade metadata.version downwards", tool: features, args: to + "upgrade --metadata 4.3"},
		{name: "downgrade metadata.version by a release", tool: features, args: to + "downgrade --metadata 4.3"},
		{name: "downgrade metadata.version by a level", tool: features, args: to + "downgrade --feature metadata.version=32"},
		{name: "upgrade an unknown feature", tool: features, args: to + "upgrade --feature no.such.feature=1"},
		{name: "upgrade an unknown feature, dry run", tool: features, args: to + "upgrade --feature no.such.feature=1 --dry-run"},
		{name: "upgrade an unknown feature to nothing", tool: features, args: to + "upgrade --feature no.such.feature=0"},
		{name: "upgrade to less than nothing", tool: features, args: to + "upgrade --feature no.such.feature=-1"},
		{name: "upgrade nothing", tool: features, args: to + "upgrade"},
		{name: "downgrade an unknown feature", tool: features, args: to + "downgrade --feature no.such.feature=1"},
		{name: "downgrade an unknown feature to nothing", tool: features, args: to + "downgrade --feature no.such.feature=0"},
		{name: "downgrade an unknown feature, unsafe", tool: features, args: to + "downgrade --unsafe --feature no.such.feature=1"},
		{name: "downgrade an unknown feature, dry run", tool: features, args: to + "downgrade --dry-run --feature no.such.feature=1"},
		{name: "disable an unknown feature", tool: features, args: to + "disable --feature no.such.feature"},
		{name: "disable an unknown feature, dry run", tool: features, args: to + "disable --dry-run --feature no.such.feature"},
		{name: "features of the controllers", tool: features, args: "--bootstrap-controller $B describe"},
	}
}

func quorumSteps() []step {
	const to = "--bootstrap-server $B "
	return []step{
		{name: "quorum", tool: quorum, args: to + "describe --status"},
		{name: "replication of the quorum", tool: quorum, args: to + "describe --replication"},
		{name: "replication of the quorum, for people", tool: quorum, args: to + "describe --replication --human-readable"},
		{name: "quorum of the controllers", tool: quorum, args: "--bootstrap-controller $B describe --status"},
	}
}

func voterSteps() []step {
	const to = "--bootstrap-server $B "
	stranger := map[string]string{
		"stranger.properties":      "process.roles=controller\nnode.id=9\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://localhost:1\nlog.dirs=$D/stranger\n",
		"stranger/meta.properties": "version=1\nnode.id=9\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\ndirectory.id=AAAAAAAAAAAAAAAAAAAAZQ\n",
	}
	return []step{
		{name: "add a controller, dry run", tool: quorum, args: to + "--command-config $D/stranger.properties add-controller --dry-run", files: stranger},
		{name: "remove a controller, dry run", tool: quorum, args: to + "remove-controller --controller-id 9 --controller-directory-id AAAAAAAAAAAAAAAAAAAAZQ --dry-run"},
		{name: "remove a controller that is not there", tool: quorum, args: to + "remove-controller --controller-id 9 --controller-directory-id AAAAAAAAAAAAAAAAAAAAZQ"},
		{name: "remove a controller with another folder", tool: quorum, args: to + "remove-controller --controller-id 1 --controller-directory-id AAAAAAAAAAAAAAAAAAAAZQ"},
		{name: "remove a controller by the folder of another", tool: quorum, args: to + "remove-controller --controller-id 9 --controller-directory-id $V1"},
		{name: "remove a controller from nowhere", tool: quorum, args: to + "remove-controller --controller-id 1 --controller-directory-id AAAAAAAAAAAAAAAAAAAAAA"},
		{name: "quorum after all that", tool: quorum, args: to + "describe --status"},
	}
}

func registrationSteps() []step {
	return []step{
		{name: "id of the cluster", tool: cluster, args: "cluster-id --bootstrap-server $B"},
		{name: "endpoints", tool: cluster, args: "list-endpoints --bootstrap-server $B"},
		{name: "endpoints, fenced ones too", tool: cluster, args: "list-endpoints --include-fenced-brokers --bootstrap-server $B"},
		{name: "endpoints of controllers", tool: cluster, args: "list-endpoints --bootstrap-controller $B"},
		{name: "unregister a broker that is not there", tool: cluster, args: "unregister --bootstrap-server $B --id 99"},
		{name: "unregister a broker less than nothing", tool: cluster, args: "unregister --bootstrap-server $B --id -1"},
		{name: "unregister a broker by a controller", tool: cluster, args: "unregister --bootstrap-controller $B --id 99"},
	}
}

// controllerSteps ask a controller: $B is its address.
func controllerSteps() []step {
	const to = "--bootstrap-controller $B "
	return []step{
		{name: "controllers: features", tool: features, args: to + "describe"},
		{name: "controllers: upgrade an unknown feature", tool: features, args: to + "upgrade --feature no.such.feature=1"},
		{name: "controllers: quorum", tool: quorum, args: to + "describe --status"},
		{name: "controllers: replication of the quorum", tool: quorum, args: to + "describe --replication"},
		{name: "controllers: remove a controller that is not there", tool: quorum, args: to + "remove-controller --controller-id 9 --controller-directory-id AAAAAAAAAAAAAAAAAAAAZQ"},
		{name: "controllers: id of the cluster", tool: cluster, args: "cluster-id " + to},
		{name: "controllers: endpoints", tool: cluster, args: "list-endpoints " + to},
		{name: "controllers: unregister a broker that is not there", tool: cluster, args: "unregister --id 99 " + to},
		{name: "controllers: defaults of the brokers", tool: configs, args: to + "--describe --entity-type brokers --entity-default"},
		{name: "controllers: change a default of the brokers", tool: configs, args: to + "--alter --entity-type brokers --entity-default --add-config log.cleaner.threads=2"},
		{name: "controllers: change a broker", tool: configs, args: to + "--alter --entity-type brokers --entity-name 1 --add-config log.cleaner.threads=3"},
		{name: "controllers: what a broker sets", tool: configs, args: to + "--describe --entity-type brokers --entity-name 1", settles: "log.cleaner.threads=3 sensitive"},
		{name: "controllers: a topic that is not there", tool: configs, args: to + "--alter --entity-type topics --entity-name absent --add-config retention.ms=3"},
		{name: "controllers: as if they were brokers", tool: features, args: "--bootstrap-server $B describe"},
	}
}
