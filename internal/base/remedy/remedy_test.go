package remedy

import "testing"

func TestACommandQuotesItsValuesForAShell(t *testing.T) {
	for want, r := range map[string]Remedy{
		"`ottla topic trim t --partition 2 --before-offset OFFSET`":     Trim.On("t", 2),
		"`ottla topic trim --partition 2 --before-offset OFFSET -- -t`": Trim.On("-t", 2),
		`run "ottla config set 'group/a b' k=v"`:                        SetGroupConfig.On("a b", "k", "v"),
		`allow it with "ottla acl allow ann read topic/t 'group/{1}'"`:  Allow.On("ann", "read", "topic/t", "group/{1}"),

		`See why with "ottla consume d -e -o json", and send them back with "ottla queue redrive q"`: Redrive.On("q", "d"),
	} {
		if got := r.String(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
