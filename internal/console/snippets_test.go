package console

import "testing"

func TestAnAddressCannotLeaveTheQuotesOfASnippet(t *testing.T) {
	for _, s := range snippets {
		for address, valid := range map[string]bool{"[::1]:9092": true, "a';id;'.example.com:9092": false} {
			if code, err := s.code(&connection{Address: address}); (err == nil) != valid {
				t.Errorf("%s at %s: %v\n%s", s.client, address, err, code)
			}
		}
	}
}
