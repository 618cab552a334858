package protocol

// KeepBalancingTag is ottla's tagged field, without a value, in an AlterPartitionReassignments
// request. It says that the sender does not mind on which nodes the replicas end up, so the
// controller need not pause automatic balancing. Other controllers ignore the field.
const KeepBalancingTag = 10_000
