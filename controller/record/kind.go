package record

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Of wraps one kind of record: Of(&Topic{…}). Anything that is not a kind is a bug and panics.
func Of(kind proto.Message) *Record {
	switch k := kind.(type) {
	case *Cluster:
		return &Record{Kind: &Record_Cluster{k}}
	case *ControllerChange:
		return &Record{Kind: &Record_ControllerChange{k}}
	case *FeatureLevel:
		return &Record{Kind: &Record_FeatureLevel{k}}
	case *BrokerRegistration:
		return &Record{Kind: &Record_BrokerRegistration{k}}
	case *BrokerFencing:
		return &Record{Kind: &Record_BrokerFencing{k}}
	case *BrokerUnregistration:
		return &Record{Kind: &Record_BrokerUnregistration{k}}
	case *Topic:
		return &Record{Kind: &Record_Topic{k}}
	case *Partition:
		return &Record{Kind: &Record_Partition{k}}
	case *PartitionChange:
		return &Record{Kind: &Record_PartitionChange{k}}
	case *TopicChange:
		return &Record{Kind: &Record_TopicChange{k}}
	case *TopicRename:
		return &Record{Kind: &Record_TopicRename{k}}
	case *TopicDeletion:
		return &Record{Kind: &Record_TopicDeletion{k}}
	case *Config:
		return &Record{Kind: &Record_Config{k}}
	case *ProducerIDs:
		return &Record{Kind: &Record_ProducerIds{k}}
	case *ControllerRegistration:
		return &Record{Kind: &Record_ControllerRegistration{k}}
	case *NodeAssignment:
		return &Record{Kind: &Record_NodeAssignment{k}}
	case *ClientQuota:
		return &Record{Kind: &Record_ClientQuota{k}}
	case *ControllerUnregistration:
		return &Record{Kind: &Record_ControllerUnregistration{k}}
	case *AccessControlEntry:
		return &Record{Kind: &Record_AccessControlEntry{k}}
	case *ScramCredential:
		return &Record{Kind: &Record_ScramCredential{k}}
	case *ScramCredentialRemoval:
		return &Record{Kind: &Record_ScramCredentialRemoval{k}}
	case *DelegationToken:
		return &Record{Kind: &Record_DelegationToken{k}}
	case *DelegationTokenRemoval:
		return &Record{Kind: &Record_DelegationTokenRemoval{k}}
	case *AccessKey:
		return &Record{Kind: &Record_AccessKey{k}}
	case *AccessKeyRemoval:
		return &Record{Kind: &Record_AccessKeyRemoval{k}}
	case *Mirror:
		return &Record{Kind: &Record_Mirror{k}}
	case *MirrorProperty:
		return &Record{Kind: &Record_MirrorProperty{k}}
	case *MirrorRemoval:
		return &Record{Kind: &Record_MirrorRemoval{k}}
	case *MirrorTopic:
		return &Record{Kind: &Record_MirrorTopic{k}}
	case *MirrorPartition:
		return &Record{Kind: &Record_MirrorPartition{k}}
	case *MirrorEnd:
		return &Record{Kind: &Record_MirrorEnd{k}}
	case *Table:
		return &Record{Kind: &Record_Table{k}}
	case *TableRemoval:
		return &Record{Kind: &Record_TableRemoval{k}}
	}
	panic(fmt.Sprintf("record: %T is not a metadata record type", kind))
}
