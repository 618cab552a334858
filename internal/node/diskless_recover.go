package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
	"ottla/protocol/config"
)

// searchedFile is an empty file, which says that recoverDiskless has finished with a log directory.
func (n *Node) searchedFile(dir string) string { return path.Join(dir, "ottla.recovered."+n.clusterID) }

func (n *Node) searchedForPointers() bool {
	return !slices.ContainsFunc(n.dirs, func(dir string) bool {
		_, err := n.FS.Stat(n.searchedFile(dir))
		return err != nil
	})
}

// noteSearched syncs nothing, because a lost file only repeats the search.
func (n *Node) noteSearched() {
	if len(n.store.Directories()) < len(n.dirs) { // an offline one has not been searched
		return
	}
	for _, dir := range n.dirs {
		f, err := n.FS.Create(n.searchedFile(dir))
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			n.Logger.Warn("the next start will search all logs for diskless records again", "error", err)
		}
	}
}

// recoverDiskless repeats the switches to diskless that both the recovered metadata and the old cluster's journal have
// missed. Otherwise those topics' pointers would be neither replicated, tiered nor journaled. It returns nil when ctx
// ends.
func (n *Node) recoverDiskless(ctx context.Context) error {
	topics := slices.Collect(n.metadata.Image().Topics())
	backoff := retry.Backoff{First: time.Second, Max: time.Minute}
	for {
		topics = slices.DeleteFunc(topics, func(t *image.Topic) bool {
			err := n.repeatSwitch(ctx, t.ID)
			if err != nil && ctx.Err() == nil {
				n.Logger.Warn("a topic may have diskless records from before the recovery that are not replicated; retrying",
					"topic", t.Name, "error", err)
			}
			return err == nil
		})
		if len(topics) == 0 {
			n.noteSearched()
			<-ctx.Done()
		}
		if !backoff.Wait(ctx) {
			return nil
		}
	}
}

func (n *Node) repeatSwitch(ctx context.Context, id protocol.TopicID) error {
	img := n.metadata.Image()
	t := img.TopicByID(id)
	if t == nil || img.IsInternal(t.Name) || img.HasPointers(t.Name) {
		return nil
	}
	if holds, err := n.holdsPointers(ctx, t); !holds {
		return err
	}
	refusal, err := async.Await(ctx, func(done func(error)) { // it may be the first topic that needs the store
		n.storage.service.Adopt(false, func(_ string, err error) { done(err) })
	})
	if err := cmp.Or(err, refusal); err != nil {
		return err
	}
	err = storageCluster{metadata: n.metadata}.alterConfigs(ctx, kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.DisklessEnable, Value: new("true")}},
	})
	if err == nil {
		n.Logger.Warn("set diskless.enable=true, which the recovery had lost: the topic has diskless records",
			"topic", t.Name)
	}
	return err
}

// holdsPointers loads the local replicas of a topic.
func (n *Node) holdsPointers(ctx context.Context, t *image.Topic) (_ bool, failure error) {
	for i := 0; i < len(t.Partitions) && ctx.Err() == nil; i++ {
		l, err := n.replicas.Leadership(t.ID, int32(i), t.Partitions[i].LeaderEpoch)
		if err != nil { // no replica is here
			continue
		}
		if end, err := l.PointerEnd(); err != nil {
			failure = fmt.Errorf("read partition %d: %w", i, err)
		} else if end > 0 {
			return true, nil
		}
	}
	return false, cmp.Or(ctx.Err(), failure)
}
