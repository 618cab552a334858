package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"ottla/controller"
	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/log"
	"ottla/protocol"
)

// errSeeded ends the controller once the quorum has committed the imported metadata.
var errSeeded = errors.New("the metadata is committed")

// seedQuorum bootstraps the cluster with the imported metadata, in the quorum that `serve` goes on with.
func (j *job) seedQuorum(ctx context.Context) (err error) {
	store, err := log.OpenStore(log.StoreOptions{FS: j.fs, Dirs: []string{j.Data}, Logger: j.Logger, CleanerOff: true})
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	stopStore := start("log store", store.Run, end)
	defer func() { err = errors.Join(err, stopStore(), store.Close()) }()
	quorumLog, err := store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		controller.LogConfig(), offlineObserver{end: end})
	if err != nil {
		return err
	}
	records, err := j.records(store.Directories()[0])
	if err != nil {
		return err
	}
	c, err := controller.Open(controller.Options{Log: quorumLog, FS: j.fs, Dir: filepath.Join(j.Data, stagingDir),
		NodeID: j.meta.NodeID, ClusterID: j.meta.ClusterID, Founding: records, Logger: j.Logger,
		Features: decide.Founding()})
	if err != nil {
		return err
	}
	c.Subscribe(func(img *image.Image, _ *image.Delta) {
		if img.TopicCount() == j.report.Topics && img.ClusterID() != "" {
			end(errSeeded)
		}
	})
	stopController := start("controller", c.Run, end)
	<-ctx.Done()
	if cause := context.Cause(ctx); cause != errSeeded {
		return errors.Join(cause, stopController())
	}
	return stopController()
}

// start calls run in a goroutine, and ended when run returns. stop cancels run and returns its error.
func start(name string, run func(context.Context) error, ended context.CancelCauseFunc) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() {
		result <- run(ctx)
		ended(fmt.Errorf("the %s stopped unexpectedly", name))
	}()
	return func() error {
		cancel()
		if err := <-result; err != nil && !errors.Is(err, context.Canceled) {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
}

// offlineObserver ends the import when the metadata log goes offline.
type offlineObserver struct {
	log.NopObserver
	end context.CancelCauseFunc
}

func (o offlineObserver) Offline(_ *log.Log, err error) { o.end(fmt.Errorf("metadata log: %w", err)) }

// records returns the imported metadata as ottla's records. Each partition begins a
// new leader epoch, in which this node is its only replica until others join.
func (j *job) records(dir protocol.DirectoryID) ([]*record.Record, error) {
	node := []int32{int32(j.meta.NodeID)}
	var out []*record.Record
	size := 0
	add := func(r *record.Record) {
		out = append(out, r)
		size += len(record.Encode([]*record.Record{r}))
	}
	for _, t := range j.state.Sorted() {
		add(record.Of(&record.Topic{Name: t.Name, Id: t.ID[:], ReplicationChosen: true}))
		for n, p := range t.Partitions {
			add(record.Of(&record.Partition{TopicId: t.ID[:], Partition: int32(n), Replicas: node, Directories: dir[:],
				Isr: node, Leader: node[0], LeaderEpoch: int32(p.LeaderEpoch) + 1}))
		}
	}
	for _, r := range sortedResources(j.configs) {
		for _, name := range slices.Sorted(maps.Keys(j.configs[r])) {
			add(record.Of(&record.Config{ResourceType: int32(r.Type), ResourceName: r.Name, Name: name,
				Value: new(j.configs[r][name])}))
		}
	}
	for _, r := range j.access {
		add(r)
	}
	if j.state.NextProducerID > 0 {
		add(record.Of(&record.ProducerIDs{Next: int64(j.state.NextProducerID), BrokerId: node[0], BrokerEpoch: -1}))
	}
	if reserve := 1000; len(out) > record.MaxCount-reserve || size > record.MaxSize-reserve*1000 {
		return nil, fmt.Errorf("the metadata of %d topics with %d partitions and %d ACLs is too large to import; "+
			"delete unused ones in Kafka first",
			j.report.Topics, j.report.Partitions, len(j.state.Access.ACLs))
	}
	return out, nil
}
