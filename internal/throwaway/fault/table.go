package fault

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// directory is the cluster's. It has the rules in force, and for each rule a file that gets a byte for each strike.
type directory string

func (d directory) rulesPath() string { return filepath.Join(string(d), "faults.json") }
func (d directory) strikesPath(id int) string {
	return filepath.Join(string(d), fmt.Sprint("fault-", id))
}

func (d directory) rules() (rules []Rule, _ error) {
	text, err := os.ReadFile(d.rulesPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return rules, json.Unmarshal(text, &rules)
}

// strike counts a strike, unless the rule has had its times. Appends are atomic, so each gets its own number.
func (d directory) strike(r Rule) (bool, error) {
	f, err := os.OpenFile(d.strikesPath(r.ID), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return false, err
	}
	_, writeErr := f.Write([]byte{'x'})
	number, err := f.Seek(0, io.SeekCurrent)
	return r.Times == nil || number <= int64(*r.Times), errors.Join(writeErr, err, f.Close())
}

// Table is the parent's side of the faults. It is not safe for concurrent use.
type Table struct {
	dir    directory
	all    []Rule // by id, from 1
	active []Rule
}

// NewTable returns the table of a cluster without faults.
func NewTable(clusterDir string) *Table { return &Table{dir: directory(clusterDir)} }

// Add puts a rule in force on all nodes.
func (t *Table) Add(r Rule) (id int, _ error) {
	if err := r.check(); err != nil {
		return 0, err
	}
	r.ID = len(t.all) + 1
	var strikes []byte
	if r.Do == Pause {
		strikes = []byte{'x'}
	}
	if err := os.WriteFile(t.dir.strikesPath(r.ID), strikes, 0o600); err != nil {
		return 0, err
	}
	t.all = append(t.all, r)
	return r.ID, t.publish(append(t.active, r))
}

// End ends a rule, unless it has ended already, and returns it.
func (t *Table) End(id int) (Rule, error) {
	r, err := t.find(id)
	if err != nil {
		return r, err
	}
	return r, t.publish(slices.DeleteFunc(t.Active(), func(other Rule) bool { return other.ID == id }))
}

// EndAll ends every rule.
func (t *Table) EndAll() error { return t.publish(nil) }

// Active returns the rules that have not been ended.
func (t *Table) Active() []Rule { return slices.Clone(t.active) }

// Strikes returns how many requests a rule has struck.
func (t *Table) Strikes(id int) (int, error) {
	r, err := t.find(id)
	if err != nil {
		return 0, err
	}
	info, err := os.Stat(t.dir.strikesPath(id))
	if err != nil {
		return 0, err
	}
	if r.Times != nil {
		return min(int(info.Size()), *r.Times), nil
	}
	return int(info.Size()), nil
}

func (t *Table) find(id int) (Rule, error) {
	if id < 1 || id > len(t.all) {
		return Rule{}, fmt.Errorf("there is no fault %d", id)
	}
	return t.all[id-1], nil
}

func (t *Table) publish(active []Rule) error {
	t.active = active
	text, err := json.Marshal(active)
	if err != nil {
		return err
	}
	next := t.dir.rulesPath() + ".new"
	if err := os.WriteFile(next, text, 0o600); err != nil {
		return err
	}
	return os.Rename(next, t.dir.rulesPath())
}
