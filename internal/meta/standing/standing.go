// Package standing has what ottla's tools must know and Kafka's protocol does not tell: who the caller is, whether a
// user already has a password, and which ACLs go with a deleted user.
package standing

import "ottla/protocol/acl"

// Tag is the tagged field of DescribeCluster that carries a Question and its Answer, as JSON.
const Tag = 10_050

// Question asks about the caller, which needs Describe on the cluster. With a User it asks about that user's SCRAM
// credential instead. That needs Alter on the cluster, with which the caller could also replace the credential.
// The owner of a team may ask about itself and about the team's users.
// After many wrong digests, the broker answers THROTTLING_QUOTA_EXCEEDED.
type Question struct {
	User      string `json:"user,omitempty"`
	Mechanism int8   `json:"mechanism,omitempty"`
	Digest    []byte `json:"digest,omitempty"` // SHA-256 of the stored key that a password gives with Answer.Salt
}

// Answer has no key. Its salt is the one that every login attempt receives.
type Answer struct {
	Principal string   `json:"principal,omitempty"`
	Groups    []string `json:"groups,omitempty"`     // of the caller, as principals
	SuperUser bool     `json:"super_user,omitempty"` // the caller, or Question.User
	MayAlter  bool     `json:"may_alter,omitempty"`  // the cluster
	OnlyOwner bool     `json:"only_owner,omitempty"` // the caller owns a team, and may not describe the cluster

	Salt         []byte `json:"salt,omitempty"`
	SamePassword bool   `json:"same_password,omitempty"`

	// Grants are the Allows for Question.User that the caller can delete with it, and KeepsGrants says that there are
	// others. Both answer a Question without a Mechanism. Release 1.0 leaves them out.
	Grants      []acl.ACL `json:"grants,omitempty"`
	KeepsGrants bool      `json:"keeps_grants,omitempty"`
	// Known answers the same Question: the user owns a team, a queue or a delegation token, or a group lists it.
	Known bool `json:"known,omitempty"`
}
