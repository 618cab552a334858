//go:build soak

package soak

import (
	"context"
	"log"
	"path/filepath"
	"time"
)

// startTopicRestores restores one stream after another from the backup, under a new name.
func (s *soak) startTopicRestores(streams []*stream) {
	rounds := 0
	s.repeat("restore", 15*time.Second, func(ctx context.Context, name string) error {
		rounds++
		st := streams[rounds%len(streams)]
		return st.restoreCopy(ctx, name+"-"+st.topic)
	})
}

func (st *stream) restoreCopy(ctx context.Context, name string) error {
	acked, err := st.awaitMirror(ctx, name)
	if err != nil {
		return err
	}
	// The flush of any table ends with a whole moment of all topics. It leaves tiering at its own pace.
	if err := st.Try("storage", "flush", "table").Err; err != nil {
		return err
	}
	defer st.remove(st.command("topic", "delete", name, "--purge"))
	if err := st.Try("topic", "restore", st.topic, "--as", name).Err; err != nil {
		return err
	}
	st.requireAudit(name, name, acked)
	return nil
}

// awaitMirror returns N of an acknowledged record that the three nodes have. A mirrored stream's records are
// acknowledged by the source, and arrive later.
func (st *stream) awaitMirror(ctx context.Context, name string) (acked int64, _ error) {
	acked = st.acked()
	if !st.mirrored {
		return acked, nil
	}
	return acked, st.audit(ctx, name+"-arrival", st.topic, acked)
}

// restoreCluster kills the nodes, and replaces them with three that have only the store and the secret.
// Nothing else may be running.
func (s *soak) restoreCluster(streams []*stream) {
	for _, st := range streams {
		s.require("the mirror of "+st.topic, func(ctx context.Context) error {
			_, err := st.awaitMirror(ctx, "last-"+st.topic)
			return err
		})
	}
	s.require("the last flush", s.command("storage", "flush", "table"))
	s.KillAll()
	secret := filepath.Join(s.Nodes[0].Data, "cluster.secret")
	s.newNodes(s.T, "restored")
	source := s.source.Nodes[0]
	s.source.Stop(source) // or the mirror would fill in what the backup lacks

	log.Print("restoring the cluster")
	report := s.Ottla("cluster", "restore", "--from", s.store, "--data", s.Nodes[0].Data, "--secret-file", secret)
	_, err := create(s.T, "restore.txt").WriteString(report)
	must(s.T, err)
	var join []string
	for _, n := range s.Nodes {
		s.Start(n, join...)
		s.AwaitReady(n)
		join = s.Nodes[0].JoinArgs()
	}
	for _, st := range streams {
		st.auditAtRest("restored")
	}
	s.source.Start(source)
	s.AwaitHealth()
}
