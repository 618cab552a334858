package handlers

import (
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

func hasBackupList(o *Options) bool { return o.ListBackup != nil }

// askBackupList answers topicrestore.BackupTag with the topics that the caller may describe.
func askBackupList(c *privateCall, req topicrestore.ListRequest) (any, error) {
	mayDescribe := c.describeCheck()
	by := topicrestore.Caller{Caller: c.caller(), SeesStore: mayDescribe(protocol.Cluster)}
	wanted := func(name string) bool {
		isAsked := req.Topic == "" || req.Topic == name
		return isAsked && mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: name})
	}
	return answerLater(c, maxWait, func(done func(topicrestore.Listing, error)) { c.ListBackup(by, wanted, done) }, asIs)
}
