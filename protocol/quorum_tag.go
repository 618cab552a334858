package protocol

// VotersChangingTag is ottla's tagged field, without a value, in a DescribeQuorum response. It says
// that the quorum does not have its intended voters yet, so it may tolerate fewer failures than the
// number of controllers suggests.
const VotersChangingTag = 10_000

// JoiningTag is ottla's tagged field, without a value, in a DescribeQuorum response. It says that a
// node has begun to join the cluster, and has not registered in all its roles yet.
const JoiningTag = 10_011
