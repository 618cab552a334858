package httpserver

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
)

// FromOtherOrigin reports whether a browser has sent a request for a page of another origin. Unlike
// http.CrossOriginProtection it also covers GET, with which clients of some gateways take records.
func FromOtherOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}
	// Browsers send that header only to HTTPS and loopback addresses.
	page := cmp.Or(r.Header.Get("Origin"), r.Referer())
	if page == "" {
		return false
	}
	u, err := url.Parse(page)
	return err != nil || !strings.EqualFold(u.Host, r.Host)
}

// HidesOrigin reports whether a browser has sent a request without a sign of its page. A page of another origin can
// remove neither of the two headers that mark a browser. Some libraries send one of them.
func HidesOrigin(r *http.Request) bool {
	isBrowser := strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header["Accept-Language"] != nil
	return isBrowser && cmp.Or(r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin"), r.Referer()) == ""
}
