// Package survey reads what a source has besides records and group offsets. Plan says what a mirror would copy and
// what is in the way. The Follower then keeps this cluster's topics, configs and ACLs like the source's.
//
// Each round of the Follower compares the source with the metadata image and submits the difference, so any broker
// can take over at any time. What cannot be read stays as it is:
//
//   - A topic is created only together with its configs, and only after the ACLs, which may deny access to it.
//   - An ACL is removed only if two complete listings of the source lack it.
//   - The source has no more say in a promoted topic, or in an ACL whose topics are all promoted.
//   - A new ACL does not reach this cluster's other topics, or lock out its operators.
package survey

import (
	"strings"

	"ottla/controller/image"
	"ottla/protocol/config"
)

// Local is what a survey needs from this broker. The other brokers are taken to be alike.
type Local struct {
	// Image returns the current metadata. That of a link is not renewed when only ACLs or users change.
	Image func() *image.Image
	// Configs returns the broker configs that are in force with an image.
	Configs func(*image.Image) config.Values
	// FreeBytes returns the free space of the log directories, or a negative number if it is not known.
	FreeBytes func() int64
}

func allowsIfNoACL(here config.Values) bool {
	return strings.EqualFold(strings.TrimSpace(here.Static[config.AllowIfNoACL]), "true")
}

func enforcesACLs(here config.Values) bool {
	return strings.TrimSpace(here.Static[config.AuthorizerClass]) != ""
}
