package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

// Kinds of Finding about tiered storage.
const (
	KindStoreFailing    = "store_failing"    // the store fails, is another one, or belongs to another cluster
	KindHeld            = "held"             // leaders serve no client until they have read the catalog
	KindObjectsDamaged  = "objects_damaged"  // the store lacks records, or has corrupt ones
	KindTieringFailing  = "tiering_failing"  // uploads or compaction fail for another reason than the store
	KindUploadOverdue   = "upload_overdue"   // uploads do not keep up
	KindJournalStale    = "journal_stale"    // a notice while the journal fails but is still recent
	KindDeletionFailing = "deletion_failing" // unused objects are not deleted
	KindSecretsOmitted  = "secrets_omitted"  // a notice: a restore would lack credentials
	KindObjectsSpared   = "objects_spared"   // a notice: the store has records that the catalog does not list
)

// StorageKinds are in the order of severity.
var StorageKinds = []string{
	KindStoreFailing, KindDisklessFailing, KindHeld, KindObjectsDamaged, KindTieringFailing, KindUploadOverdue,
	KindJournalDamaged, KindBackupDamaged, KindBackupStale,
	KindJournalStale, KindTableDamaged, KindTableFailing, KindRetentionWaits, KindTableOverdue, KindTableCatalogFailing,
	KindTableMaintenanceFailing, KindDeletionFailing, KindSweepBlocked, KindSweepBehind,
	KindSecretsOmitted, KindObjectsSpared,
	KindTableSkipped, KindTableRewound, KindTableForgotten, KindTableRejected, KindTableConflict, KindTableRenamed,
	KindRecordsLost, KindRecordsKept, KindCheckFailing, KindBackupLocal, KindBackupGap,
}

// A journal is stale after this many intervals, and at least after minJournalAge.
const staleJournalIntervals, minJournalAge = 3, 30 * time.Second

// DescribeStores asks the brokers whose reports say that they have a store.
func DescribeStores(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) []storageAnswer {
	var ids []int32
	for _, n := range nodes {
		if n.Report != nil && n.Report.HasStore {
			ids = append(ids, n.ID)
		}
	}
	return AskBrokers(ctx, cl, ids, status.Request{Op: status.Describe})
}

// StorageHealth is storageFindings, and names the brokers that have not answered.
func StorageHealth(answers []storageAnswer) (findings []admin.Finding) {
	for _, a := range answers {
		if a.err != nil && !errors.Is(a.err, kerr.ClusterAuthorizationFailed) {
			findings = append(findings, admin.Finding{Kind: admin.KindUnreachable, Node: a.node, Message: fmt.Sprintf(
				"node %d does not report on the object store: %v", a.node, a.err)})
		}
	}
	return append(findings, storageFindings(answers)...)
}

// storageCause is one thing that is wrong, on any number of brokers and partitions.
type storageCause struct {
	kind   string
	notice bool
	// The message is "subject: what: detail. advice". Of several details, the first is shown.
	what, advice string
}

type storageEffects struct {
	nodes      []int32
	partitions []string
	tables     []string
	detail     string
}

type storageSurvey map[storageCause]*storageEffects

func (s storageSurvey) add(c storageCause, node int32, detail string, partitions ...string) {
	e := cmp.Or(s[c], &storageEffects{})
	if !slices.Contains(e.nodes, node) {
		e.nodes = append(e.nodes, node)
	}
	e.partitions, e.detail, s[c] = append(e.partitions, partitions...), cmp.Or(e.detail, detail), e
}

// storageFindings returns one finding for each cause, the most severe first.
func storageFindings(answers []storageAnswer) []admin.Finding {
	s := storageSurvey{}
	s.addOtherCopy(answers)
	s.addBackup(answers)
	for _, a := range answers {
		if a.Broker == nil {
			continue
		}
		s.addBroker(a.node, a.Broker)
		s.addTables(a.node, a.Broker)
		s.addDiskless(a.node, a.Broker)
		s.addCustody(a.node, a.Broker)
		for i := range a.Broker.Partitions {
			s.addPartition(a.node, &a.Broker.Partitions[i], storeFails(a.Broker))
		}
	}
	return append(s.findings(), differingSettings(answers)...)
}

func (s storageSurvey) findings() (findings []admin.Finding) {
	for _, c := range slices.SortedFunc(maps.Keys(s), func(a, b storageCause) int {
		return cmp.Or(cmp.Compare(slices.Index(StorageKinds, a.kind), slices.Index(StorageKinds, b.kind)),
			cmp.Compare(a.what, b.what))
	}) {
		e := s[c]
		slices.Sort(e.partitions)
		e.partitions = slices.Compact(e.partitions) // several replicas may report one partition
		f := admin.Finding{Kind: c.kind, Notice: c.notice, Node: -1, Partitions: e.partitions, Message: admin.NodeList(e.nodes)}
		if len(e.nodes) == 1 {
			f.Node = e.nodes[0]
		}
		if len(e.partitions) > 0 {
			f.Message = admin.Abbreviate(e.partitions) + " on " + f.Message
		} else if len(e.tables) > 0 { // unsorted, so that the detail is about the first
			f.Message = tableList(e.tables) + " on " + f.Message
		}
		if f.Message += ": " + c.what; e.detail != "" {
			f.Message += ": " + strings.TrimSuffix(e.detail, ".")
		}
		f.Message += ". " + c.advice
		findings = append(findings, f)
	}
	return findings
}

const checkStoreAdvice = "Run `ottla storage check`"

// storeFails reports whether a broker's store is known to fail for more than the files of tables.
func storeFails(b *status.Broker) bool {
	ofTable := strings.Contains(objectKey.FindString(b.Store.Error), " tables/")
	return b.Store.Error != "" && (!ofTable || b.Journal.Error != "")
}

func (s storageSurvey) addBroker(node int32, b *status.Broker) {
	if b.Store.Waiting {
		s.add(storageCause{KindStoreFailing, true, "uploads and diskless writes wait until no copy of the cluster " +
			"can be writing the object store", "That takes up to 21 seconds"}, node, "")
	}
	if b.Store.Error != "" && !storeFails(b) {
		s.add(storageCause{KindStoreFailing, false, "requests for a table's files fail",
			checkStoreAdvice + ". If that passes, check the table's directory and its permissions"}, node, b.Store.Error)
	}
	if storeFails(b) {
		err := withoutObjectKeys(b.Store.Error)
		c := storageCause{KindStoreFailing, false, "cannot use the object store: " + err,
			"Nothing is uploaded, so local logs grow, a restore would lack recent records, and older records may be " +
				"unreadable. " + checkStoreAdvice}
		if !b.InUse {
			c = storageCause{KindStoreFailing, b.Disabled, "the object store is not in use: " + err,
				"Until the store is in use, this cluster can tier no topic, have no table, and keeps no journal. " +
					checkStoreAdvice}
		}
		s.add(c, node, "")
	} else { // or these only repeat it
		s.addJournal(node, b.Journal)
		s.addJournalChecks(node, b.Journal.JournalChecks)
		if b.Garbage.Error != "" {
			s.add(storageCause{KindDeletionFailing, false, "cannot delete unused objects, so the store grows",
				"Check that the credentials allow listing and deleting, with `ottla storage check`"}, node, b.Garbage.Error)
		}
	}
	s.addWaitingTails(node, b.Journal)
	if n := b.Journal.OmittedSecrets; n > 0 {
		s.add(storageCause{KindSecretsOmitted, true,
			"a restored cluster would lack its users' credentials, because the journal has no secret to encrypt them with",
			"Start the nodes with --secret-file, and keep a copy of that file elsewhere"},
			node, admin.Quantity(n, "credential")+" left out")
	}
	if n := b.Garbage.Spared; n > 0 {
		s.add(storageCause{KindObjectsSpared, true,
			"objects that the catalog does not list are kept, because they may be the only copy of records",
			"Run `ottla storage verify`, and compare the tiered ends of `ottla storage status` with what you expect. " +
				"To read a topic that a recovery has not brought back, restore a cluster from an earlier copy of the " +
				"store. To delete the objects, run `ottla storage release`"},
			node, admin.Quantity(n, "object"))
	}
}

func staleAge(j status.Journal) time.Duration {
	return max(minJournalAge, staleJournalIntervals*time.Duration(j.IntervalMs)*time.Millisecond)
}

func (s storageSurvey) addWaitingTails(node int32, j status.Journal) {
	if behind := time.Duration(j.BehindMs) * time.Millisecond; len(j.Behind) > 0 {
		s.add(storageCause{KindJournalStale, behind <= staleAge(j),
			"a restore would lack the newest diskless records, until dead letters or records from before the switch " +
				"are tiered", "Run `ottla storage flush`, which waits for that or names the cause"},
			node, fmt.Sprintf("waiting for %s", admin.RoundedDuration(behind)), j.Behind...)
	}
}

func (s storageSurvey) addJournal(node int32, j status.Journal) {
	age := time.Duration(j.AgeMs) * time.Millisecond
	switch {
	case age > staleAge(j):
		s.add(storageCause{KindJournalStale, false,
			"the journal is stale, so a restore would lack recent topics, uploads and commits",
			"Run `ottla storage flush`, which names the cause"},
			node, fmt.Sprintf("%s old (%s)", admin.RoundedDuration(age), cmp.Or(j.Error, "the upload has not returned")))
	case j.Error != "":
		s.add(storageCause{KindJournalStale, true, "the journal is recent, but its latest upload or cleanup has failed",
			"The broker retries"}, node, j.Error)
	}
}

// partitionCauses are those of a partition's failures, by its Wait.
var partitionCauses = map[string]storageCause{
	status.WaitStore: {KindStoreFailing, false, "requests to the object store fail or stall, so local logs grow",
		checkStoreAdvice},
	status.WaitCatalog: {KindTieringFailing, false, "nothing is uploaded, because the catalog is unavailable",
		"Bring the replicas of __ottla_objects back in sync"},
	status.WaitLog: {KindTieringFailing, false, "nothing is uploaded, because the local log fails",
		"Check the disk, or let another replica lead with `ottla cluster drain`"},
	status.WaitDiverged: {KindTieringFailing, false, "nothing is uploaded, because the log differs from the store",
		"The leader's log has the details"},
	status.WaitCompaction: {KindTieringFailing, false, "compaction in the object store fails",
		"Check the free space of the first log directory, and run `ottla storage verify --deep`"},
	status.WaitMissing: {KindObjectsDamaged, false, "records are neither on the leader's disk nor in the catalog",
		"`ottla storage verify` lists their offsets"},
	status.WaitDamaged: {KindObjectsDamaged, false, "objects are missing or corrupt, so consumers stop at them",
		"`ottla storage verify --deep` lists all. " + damagedObjectAdvice},
}

func (s storageSurvey) addPartition(node int32, p *status.Partition, storeFails bool) {
	name := fmt.Sprintf("%s-%d", p.Topic, p.Partition)
	s.addLostRecords(node, name, p)
	if len(p.Damaged) > 0 && (p.Wait != status.WaitDamaged || p.Held) {
		s.add(partitionCauses[status.WaitDamaged], node, p.Damaged[0].Error, name)
	}
	switch cause, known := partitionCauses[p.Wait]; {
	case p.Held:
		s.add(storageCause{KindHeld, false, "no client is served until the leader has compared its log with the catalog",
			"That needs a leader for __ottla_objects, and may need the object store"}, node, p.Error, name)
	case storeFails && (p.Wait == status.WaitStore || p.Error == ""): // the broker's finding covers it
	case known:
		s.add(cause, node, p.Error, name)
	case p.Error != "":
		s.add(storageCause{KindTieringFailing, false, p.Wait, "The leader's log has the details"}, node, p.Error, name)
	case p.Overdue:
		s.add(storageCause{KindUploadOverdue, false, "uploads are overdue, so local logs grow",
			"`ottla storage status` shows the lag. Check the speed of the store, and " +
				"remote.log.manager.copy.max.bytes.per.second"}, node, "", name)
	}
}

// StoreSummary is the size of what the brokers that have answered keep in the object store.
type StoreSummary struct {
	Bytes   int64
	Partial bool // a broker has not answered, or a leader does not know its partition's size
	Failing bool
}

// SummarizeStore returns nil if no broker among nodes describes a store.
func SummarizeStore(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) *StoreSummary {
	answers := DescribeStores(ctx, cl, nodes)
	if !slices.ContainsFunc(answers, func(a storageAnswer) bool { return a.Broker != nil }) {
		return nil
	}
	s := &StoreSummary{Failing: slices.ContainsFunc(storageFindings(answers), func(f admin.Finding) bool {
		return !f.Notice && f.Kind != KindTableCatalogFailing
	})}
	s.Partial = slices.ContainsFunc(nodes, func(n admin.NodeReport) bool {
		return n.Err != nil && !errors.Is(n.Err, admin.ErrFenced)
	})
	for _, a := range answers {
		if a.Broker == nil {
			s.Partial = true
			continue
		}
		for _, p := range a.Broker.Partitions {
			s.Bytes, s.Partial = s.Bytes+p.RemoteBytes, s.Partial || !p.Claimed
		}
		if swept := a.Broker.Diskless.Sweep; swept != nil {
			s.Bytes += swept.Bytes
		}
		for _, t := range a.Broker.Tables {
			s.Bytes, s.Partial = s.Bytes+t.Bytes, s.Partial || !t.Loaded && !t.Dropping
		}
	}
	return s
}

func (s storageSurvey) addLostRecords(node int32, name string, p *status.Partition) {
	if lost := p.Lost; lost.From < lost.Next && p.LogStart < lost.Next {
		s.add(storageCause{KindRecordsLost, true,
			"committed records were lost with a replica, because the object store lacked them too",
			"Consumers skip their offsets. The leader's log names them for each partition, and this notice ends " +
				"with its leadership"}, node, name+" lacks "+SpanOf(lost.From, lost.Next), name)
	}
}

// KindRecordsLost is a notice: a new leader has found committed offsets neither in its log nor in the object store.
const KindRecordsLost = "records_lost"

// SpanOf counts each offset as a record, although transaction markers and compaction leave fewer.
func SpanOf(from, next int64) string {
	return fmt.Sprintf("%s (offsets %d to %d)", admin.Quantity(int(next-from), "record"), from, next-1)
}
