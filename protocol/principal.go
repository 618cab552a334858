package protocol

// Principal is who a connection speaks for.
type Principal struct {
	Type string // "User"
	Name string
	// Groups are those that the token of its login names. The metadata may list the user in further groups.
	Groups Groups `json:",omitempty"`
}

// Anonymous is the principal of a connection without authentication, as in Kafka.
var Anonymous = Principal{Type: "User", Name: "ANONYMOUS"}

func (p Principal) String() string { return p.Type + ":" + p.Name }

// Caller is who asks for a change of the cluster's metadata: by principal and client id go the quotas for that.
type Caller struct {
	Principal
	ClientID string
}

// Itself is a node that asks for something of its own.
var Itself = Caller{Principal: Anonymous}

// ResourceType is what a permission is about; the numbers are Kafka's wire codes.
type ResourceType int8

const (
	ResourceTopic           ResourceType = 2
	ResourceGroup           ResourceType = 3
	ResourceCluster         ResourceType = 4
	ResourceTransactionalID ResourceType = 5
	ResourceDelegationToken ResourceType = 6 // named by the token's id
	ResourceUser            ResourceType = 7 // named by a principal, such as "User:alice"
)

// Resource is one thing that a permission is about. The cluster's name is "kafka-cluster".
type Resource struct {
	Type ResourceType
	Name string
}

// Cluster is the one resource of type cluster.
var Cluster = Resource{Type: ResourceCluster, Name: "kafka-cluster"}

// Operation is what a principal wants to do with a resource; the numbers are Kafka's wire codes.
type Operation int8

const (
	OpAll             Operation = 2 // only in an ACL
	OpRead            Operation = 3
	OpWrite           Operation = 4
	OpCreate          Operation = 5
	OpDelete          Operation = 6
	OpAlter           Operation = 7
	OpDescribe        Operation = 8
	OpClusterAction   Operation = 9
	OpDescribeConfigs Operation = 10
	OpAlterConfigs    Operation = 11
	OpIdempotentWrite Operation = 12
	OpCreateTokens    Operation = 13
	OpDescribeTokens  Operation = 14
	OpTwoPhaseCommit  Operation = 15
)

var operationNames = [...]string{
	"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
	"DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit",
}

// Name returns the operation as kafka-acls spells it, such as "DescribeConfigs".
func (op Operation) Name() string {
	if op < 0 || int(op) >= len(operationNames) {
		return operationNames[0]
	}
	return operationNames[op]
}

var resourceTypeNames = [...]string{
	"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User",
}

// Name returns the resource type as Kafka's authorizer log spells it, such as "TransactionalId".
func (t ResourceType) Name() string {
	if t < 0 || int(t) >= len(resourceTypeNames) {
		return resourceTypeNames[0]
	}
	return resourceTypeNames[t]
}
