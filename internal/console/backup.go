package console

import (
	"cmp"
	"slices"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/topicrestore"
)

func listBackup(r *request) error {
	l, err := storageadmin.ListBackup(r.ctx, r.client, "")
	if err != nil {
		return err
	}
	l.Topics = slices.DeleteFunc(l.Topics, func(t topicrestore.Lifetime) bool { return !r.matches(t.Name) })
	admin.SortStable(l.Topics, func(a, b topicrestore.Lifetime) int { return cmp.Compare(a.Name, b.Name) })
	data := struct {
		Backup topicrestore.Listing
		Topics listing[topicrestore.Lifetime]
	}{l, paged(r, l.Topics)}
	return r.render(page{Template: "backup", Section: "storage", Title: "Backup", Data: data,
		Subtitle: "Each topic that the backup has, with its first and its last moment.",
		Crumbs:   []crumb{{"Storage", storagePath}}})
}
