//go:build clients

package clients

import (
	"fmt"

	"ottla/integration/access"
)

// aclSteps add, list and remove ACLs with kafka-acls. The tool prints hash tables,
// whose order differs from one JVM to the next.
func aclSteps() []step {
	login := func(user string) string {
		return fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+
			"org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;\n", user, access.Password)
	}
	const alice, bob = "--allow-principal User:alice ", "--allow-principal User:bob "
	steps := []step{
		{name: "none", args: "--list", files: map[string]string{"admin": login(access.Admin), "nobody": login("nobody")}},
		{name: "add a producer", args: "--add --producer --idempotent --transactional-id pay " + alice + "--topic orders"},
		{name: "add a consumer", args: "--add --consumer " + bob + "--topic ord --group app- --resource-pattern-type prefixed"},
		{name: "add for everyone", args: "--add --allow-principal User:* --operation Describe --topic *"},
		{name: "add a denial", args: "--add --deny-principal User:bob --deny-host 10.0.0.0/8 --deny-host ::1 --topic orders"},
		{name: "add on the cluster", args: "--add " + alice + "--operation Alter --operation ClusterAction --cluster"},
		{name: "add on a user", args: "--add " + alice + "--operation CreateTokens --user-principal User:bob"},
		{name: "add on a token", args: "--add " + alice + "--operation Describe --delegation-token last"},
		{name: "list all", args: "--list", settles: "last"},
		{name: "add again", args: "--add " + alice + "--operation Write --topic orders"},
		{name: "add a bad range", args: "--add " + alice + "--allow-host 10.0.0.0/40 --topic t", only: "CIDR"},
		{name: "list a topic's", args: "--list --topic orders"},
		{name: "list what matches", args: "--list --topic orders --resource-pattern-type match"},
		{name: "list any pattern type", args: "--list --topic ord --resource-pattern-type any"},
		{name: "list a principal's", args: "--list --principal User:bob"},
		{name: "list the cluster's", args: "--list --cluster"},
		{name: "remove one", args: "--remove --force " + alice + "--operation Create --topic orders"},
		{name: "remove what is not there", args: "--remove --force " + bob + "--operation Alter --topic orders"},
		{name: "remove what matches", args: "--remove --force --topic orders --resource-pattern-type match"},
		{name: "add a marker", args: "--add " + alice + "--operation Read --group marker"},
		{name: "list the rest", args: "--list", settles: "marker"},
		{name: "remove of several types", args: "--remove --force --resource-pattern-type any --group app- --group marker " +
			"--cluster --transactional-id pay --user-principal User:bob --delegation-token last"},
	}
	for i := range steps {
		s := &steps[i]
		s.name, s.tool, s.unordered = "acls: "+s.name, "org.apache.kafka.tools.AclCommand", true
		s.args = "--bootstrap-server $B --command-config $D/admin " + s.args
	}
	return append(steps,
		step{name: "acls: describe a topic's configs without permission", tool: configs, only: "Exception: ",
			args: "--bootstrap-server $B --command-config $D/nobody --describe --all --topic orders"},
		step{name: "acls: create a topic without permission", tool: topics, only: "uthoriz",
			args: "--bootstrap-server $B --command-config $D/nobody --create --topic orders"})
}
