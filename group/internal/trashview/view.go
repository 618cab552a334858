// Package trashview shows the group coordinator the topics in the trash, which kind.Cluster leaves out.
//
// A topic keeps its id in the trash, and has a hidden name there. A restore gives it its former name or a new one.
package trashview

import "ottla/protocol"

// View is an optional part of a kind.Cluster.
type View interface {
	// Locate finds a topic in or outside the trash. The name is empty if the topic does not exist.
	Locate(id protocol.TopicID) (name string, partitions int32, trashed bool)
	// LastTrashed returns the newest topic in the trash that had the name, or zero.
	LastTrashed(name string) protocol.TopicID
	// HiddenName returns the name that a topic has, or would have, in the trash.
	HiddenName(id protocol.TopicID) string
}

// Of returns the view of a kind.Cluster. If that has none, the view finds no topic.
func Of(cluster any) View {
	if v, ok := cluster.(View); ok {
		return v
	}
	return empty{}
}

// Holds reports whether a topic is in the trash of a kind.Cluster.
func Holds(cluster any, id protocol.TopicID) bool {
	_, _, trashed := Of(cluster).Locate(id)
	return trashed
}

type empty struct{}

func (empty) Locate(protocol.TopicID) (string, int32, bool) { return "", 0, false }
func (empty) LastTrashed(string) protocol.TopicID           { return protocol.TopicID{} }
func (empty) HiddenName(id protocol.TopicID) string         { return id.String() }
