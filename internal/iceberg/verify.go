package iceberg

// This file checks the files of tables for `ottla storage verify`. Any broker can, since it only reads the store.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/status"
)

// filesPerPage bounds the keys that a verification holds.
const filesPerPage = 50_000

// Verify checks the current snapshots of the tables that a request names, in the order of their files' keys. It
// stops after about one page of time, and then returns the After of the next request.
func (s *Service) Verify(ctx context.Context, r status.Request, page time.Duration) (
	results []status.VerifiedTable, after string, _ error) {
	if err := s.refresh(ctx); err != nil {
		return nil, "", err
	}
	end := time.Now().Add(page)
	for _, p := range s.partsOf(r.Topic) {
		if p.prefix < r.After && !strings.HasPrefix(r.After, p.prefix) {
			continue
		}
		if len(results) > 0 && !time.Now().Before(end) {
			return results, p.prefix, nil
		}
		result, after, err := s.verifyPart(ctx, p, r, end)
		if table.Damaged(err) {
			result.AddDamage(1, err.Error())
		}
		if err != nil {
			result.Error = err.Error()
		}
		if results = append(results, result); after != "" {
			return results, after, nil
		}
	}
	return results, "", nil
}

// part is a table or its side table.
type part struct {
	name, prefix string
	metadata     state.Object
}

// partsOf takes the name of a topic or of a table, or "" for all.
func (s *Service) partsOf(wanted string) (parts []part) {
	for _, t := range s.image.Load().Tables() {
		name := t.Name()
		if t.Dropped || wanted != "" && wanted != t.Topic && wanted != name {
			continue
		}
		if parts = append(parts, part{name, t.Directory + "/", t.Main}); t.Side.Key != "" {
			parts = append(parts, part{name, t.SideDirectory() + "/", t.Side})
		}
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(a.prefix, b.prefix) })
	return parts
}

// verifyPart returns the last key that it has checked, if it stops early.
func (s *Service) verifyPart(ctx context.Context, p part, r status.Request, end time.Time) (
	v status.VerifiedTable, after string, _ error) {
	v.Name = p.name
	t, err := table.Load(ctx, s.store, p.metadata)
	if err != nil {
		return v, "", err
	}
	files, err := t.FilesAfter(ctx, r.After, filesPerPage)
	if err != nil {
		return v, "", err
	}
	for _, file := range files {
		if err := s.store.VerifyData(ctx, file, r.Deep); table.Damaged(err) {
			v.AddDamage(1, err.Error())
		} else if err != nil {
			return v, "", err
		}
		if v.Files, v.Bytes = v.Files+1, v.Bytes+file.Size; v.Files == filesPerPage || !time.Now().Before(end) {
			return v, file.Key, nil
		}
	}
	return v, "", t.VerifyLocation()
}
