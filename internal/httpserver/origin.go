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

// IsBrowser also recognizes a GET over plain HTTP, which need not tell its origin. Some libraries send one of the two
// headers, but only browsers send both.
func IsBrowser(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header["Accept-Language"] != nil
}

// HidesOrigin reports whether a browser has sent a request without a sign of its page.
func HidesOrigin(r *http.Request) bool {
	return IsBrowser(r) && cmp.Or(r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin"), r.Referer()) == ""
}
