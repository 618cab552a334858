package main

import (
	"strings"
	"testing"
)

func TestCommandsMentionAnEarlierTopicOfTheName(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.says(t, "", "config set cluster ottla.backup.enable=true")
	b.says(t, "", "topic create trashed purged plain")
	b.says(t, "", "storage flush")
	b.says(t, "", "topic delete trashed")
	b.says(t, "", "topic delete purged --purge")
	output := func(line string) string {
		out, _ := run(t.Context(), strings.NewReader(""), append(strings.Fields(line), "-b", b.address)...)
		return out // most commands fail for a topic that does not exist
	}
	for topic, want := range map[string]string{
		"trashed": "the trash has an earlier topic trashed", "purged": "the backup has an earlier topic purged",
		"plain": "", "never": "",
	} {
		for _, line := range []string{
			"topic describe NAME", "topic alter NAME -p 2", "consume NAME --exit-at-end", "config list topic/NAME",
			"group reset-offsets g --topic NAME --to start", "topic trim NAME --all --dry-run",
			applying(t, "topics: [{name: "+topic+"}]") + " --dry-run", "queue create q-NAME --topic NAME",
		} {
			out := output(strings.ReplaceAll(line, "NAME", topic))
			if !strings.Contains(out, want) || strings.Contains(out, `"ottla topic restore `+topic) != (want != "") {
				t.Errorf("%s of topic %s, want %q:\n%s", line, topic, want, out)
			}
		}
	}
	b.says(t, "a\n", "produce trashed", "note: the trash has another topic trashed")
	if out := output("produce purged"); strings.Contains(out, "note:") {
		t.Errorf("a live topic has a note about the backup: %s", out)
	}
}

func TestNoNoteNamesATopicThatTheACLsHide(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	u := newQueueUser(b, "alice", "describe topic/other")
	b.admin("config set cluster ottla.backup.enable=true")
	b.admin("topic create secret")
	b.admin("storage flush")
	b.admin("topic delete secret")
	out, err := run(t.Context(), nil, b.as(u.name, u.password, "topic describe secret")...)
	if err == nil || strings.Contains(out, "note:") {
		t.Errorf("got %v after %q", err, out)
	}
}

func TestTheConsoleMentionsAnEarlierTopicOfTheName(t *testing.T) {
	t.Parallel()
	n := startFailingNode(t)
	defer n.stop(t)
	b := broker{address: n.Addr().String()}
	b.says(t, "", "topic create orders")
	for _, step := range [][2]string{{"delete", "an earlier"}, {"create", "another"}} {
		b.says(t, "", "topic "+step[0]+" orders")
		_, body := n.browse(t, "/console/topic?name=orders", nil)
		if !strings.Contains(body, "the trash has "+step[1]+" topic orders") {
			t.Errorf("after topic %s:\n%s", step[0], body)
		}
	}
}

func TestTheNoteGivesACommandThatRestoresTheTopic(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	for _, record := range []string{"first\n", "second\n"} {
		b.says(t, record, "produce orders")
		b.says(t, "", "topic delete orders")
	}
	note := b.says(t, "", "topic create orders", "add --merge, --replace or --as")
	_, quoted, _ := strings.Cut(note, `"ottla `)
	command, _, _ := strings.Cut(quoted, `"`)
	b.says(t, "", command+" --replace")
	b.says(t, "", "consume orders --exit-at-end", "second")
}
