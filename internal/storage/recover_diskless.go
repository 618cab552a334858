package storage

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
func (s *Parts) searchedFile(dir string) string {
	return path.Join(dir, "ottla.recovered."+s.ClusterID)
}

func (s *Parts) searchedForPointers() bool {
	return !slices.ContainsFunc(s.Dirs, func(dir string) bool {
		_, err := s.Logs.FS().Stat(s.searchedFile(dir))
		return err != nil
	})
}

// noteSearched syncs nothing, because a lost file only repeats the search.
func (s *Parts) noteSearched() {
	if len(s.Logs.Directories()) < len(s.Dirs) { // an offline one has not been searched
		return
	}
	for _, dir := range s.Dirs {
		f, err := s.Logs.FS().Create(s.searchedFile(dir))
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			s.Logger.Warn("the next start will search all logs for diskless records again", "error", err)
		}
	}
}

// recoverDiskless repeats the switches to diskless that both the recovered metadata and the old cluster's journal have
// missed. Otherwise those topics' pointers would be neither replicated, tiered nor journaled. It returns nil when ctx
// ends.
func (s *Parts) recoverDiskless(ctx context.Context) error {
	topics := slices.Collect(s.Image().Topics())
	backoff := retry.Backoff{First: time.Second, Max: time.Minute}
	for {
		topics = slices.DeleteFunc(topics, func(t *image.Topic) bool {
			err := s.repeatSwitch(ctx, t.ID)
			if err != nil && ctx.Err() == nil {
				s.Logger.Warn("a topic may have diskless records from before the recovery that are not replicated; retrying",
					"topic", t.Name, "error", err)
			}
			return err == nil
		})
		if len(topics) == 0 {
			s.noteSearched()
			<-ctx.Done()
		}
		if !backoff.Wait(ctx) {
			return nil
		}
	}
}

func (s *Parts) repeatSwitch(ctx context.Context, id protocol.TopicID) error {
	img := s.Image()
	t := img.TopicByID(id)
	if t == nil || img.IsInternal(t.Name) || img.HasPointers(t.Name) {
		return nil
	}
	if holds, err := s.holdsPointers(ctx, t); !holds {
		return err
	}
	refusal, err := async.Await(ctx, func(done func(error)) { // it may be the first topic that needs the store
		s.Service.Adopt(false, checkTimeout, func(_ string, err error) { done(err) })
	})
	if err := cmp.Or(err, refusal); err != nil {
		return err
	}
	err = s.AlterConfigs(ctx, protocol.Itself, kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: config.DisklessEnable, Value: new("true")}},
	})
	if err == nil {
		s.Logger.Warn("set diskless.enable=true, which the recovery had lost: the topic has diskless records",
			"topic", t.Name)
	}
	return err
}

// holdsPointers loads the local replicas of a topic.
func (s *Parts) holdsPointers(ctx context.Context, t *image.Topic) (_ bool, failure error) {
	for i := 0; i < len(t.Partitions) && ctx.Err() == nil; i++ {
		l, err := s.Replicas.LeaderLog(t.ID, int32(i), t.Partitions[i].LeaderEpoch)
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
