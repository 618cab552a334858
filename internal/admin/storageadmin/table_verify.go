package storageadmin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/internal/health"
	"ottla/internal/storage/status"
)

// tableVerification adds up the pages of a verification, by table.
type tableVerification map[string]status.VerifiedTable

// verifyTables asks the brokers in turn for the next page. It returns an error only for a missing permission.
func verifyTables(ctx context.Context, cl *kgo.Client, brokers []int32, request status.Request) (
	tables []status.VerifiedTable, problems []string, _ error) {
	v := tableVerification{}
	var retries patience
	for turn := 0; len(brokers) > 0; turn++ {
		resp, err := AskStorage(ctx, cl.Broker(int(brokers[turn%len(brokers)])), request)
		if err := denial(verifyOperation, []storageAnswer{{err: err}}); err != nil {
			return nil, nil, err
		}
		if err == nil {
			v.add(resp.VerifiedTables)
			if request.After, retries = resp.After, (patience{}); resp.After == "" {
				break
			}
		} else if !retries.wait(ctx) {
			if ctx.Err() != nil {
				err = errors.New(unfinished)
			}
			tables, problems = v.results(unfinished)
			return tables, append(problems, "not all tables were checked: "+err.Error()), nil
		}
	}
	tables, problems = v.results("")
	return tables, problems, nil
}

func (v tableVerification) add(page []status.VerifiedTable) {
	for _, t := range page {
		sum := v[t.Name]
		sum.Name, sum.Files, sum.Bytes, sum.Error = t.Name, sum.Files+t.Files, sum.Bytes+t.Bytes, cmp.Or(sum.Error, t.Error)
		sum.AddDamage(t.Damaged, t.Findings...)
		v[t.Name] = sum
	}
}

// results returns the tables in order, and one line for each cause of failure. incomplete is the error of all
// tables if pages are left.
func (v tableVerification) results(incomplete string) (tables []status.VerifiedTable, problems []string) {
	tables = []status.VerifiedTable{}
	var failed admin.Causes[string]
	for _, name := range slices.Sorted(maps.Keys(v)) {
		t := v[name]
		if t.Damaged > 0 {
			failed.Add("files are missing or corrupt, so queries can fail. Put them back from the old store or a "+
				"backup, or give all rows up with `ottla table drop`", name)
		} else if t.Error != "" {
			failed.Add(health.WithoutObjectKeys(t.Error), name)
		}
		t.Error = cmp.Or(t.Error, incomplete)
		tables = append(tables, t)
	}
	return tables, failed.Lines(phrase.TableList)
}

// brokersWithTables returns the brokers that have answered, if the cluster has a table.
func brokersWithTables(answers []storageAnswer) (ids []int32) {
	for _, a := range answers {
		if a.Broker != nil && a.Broker.ClusterTables > 0 {
			ids = append(ids, a.node)
		}
	}
	return ids
}
