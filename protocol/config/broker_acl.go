package config

// The settings of the authorizer. SuperUsers and AllowIfNoACL belong to Kafka's authorizer class and
// not to its broker, so they have no row in the table and DescribeConfigs does not list them.
const (
	AuthorizerClass = "authorizer.class.name"
	SuperUsers      = "super.users"
	AllowIfNoACL    = "allow.everyone.if.no.acl.found"
	MaxACLs         = "ottla.acls.max"
)

// GroupsClaim is the broker config that names the claim of a token with the user's groups.
const GroupsClaim = "ottla.oauth.groups.claim"

// StandardAuthorizer is the value of AuthorizerClass that turns ACLs on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

var aclRows = []row{
	{AuthorizerClass, String, "", ReadOnly, applied, nil,
		"Set to " + StandardAuthorizer + " to enforce ACLs, together with super.users and " +
			"allow.everyone.if.no.acl.found. Empty allows every request. Kafka's earlier authorizers mean the same, " +
			"and a class with rules of its own stops the start."},
	{MaxACLs, Int, "100000", ClusterWide, applied, atLeast(0),
		"Maximum number of ACLs in the cluster. A request that would create more fails as a whole."},
	{GroupsClaim, String, "groups", ReadOnly, applied, nil,
		"Claim of a token that lists the user's groups, for principals such as Group:payments. Dots lead into " +
			"nested claims, as in realm_access.roles. Empty ignores the groups of tokens."},
	{TopicRules, String, "", ClusterWide, applied, checkRules,
		"Rules for new and changed topics, separated by semicolons, such as replicas>=3;retention.ms<=604800000. " +
			"A request that breaks one gets POLICY_VIOLATION."},
}
