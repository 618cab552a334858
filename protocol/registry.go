package protocol

// RegistryTopic holds the state of the schema registry. A cluster from before level 7 of ottla.metadata may
// have an ordinary topic of this name.
const RegistryTopic = "__ottla_schemas"

// RegistryTag is ottla's tagged field in DescribeCluster that carries a request of the schema registry's
// REST API, and its response. The request runs as the connection's user.
const RegistryTag = 10_005
