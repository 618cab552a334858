// Package browser drives the web console in headless Chromium, against two clusters of three real
// processes: one without security, and one made by `ottla security init`, with logins and ACLs.
//
//	go test -tags browser ./integration/browser
//
// The suite needs chromium on PATH. A script error, a violation of the content security policy or a
// request to another origin fails the test that caused it. A run of all tests also fails if one of
// the console's routes was not requested on both clusters.
//
// SCREENSHOTS=dir saves every page light, dark and narrow. OTTLA=path tests that binary instead of
// building one.
//
// The tests share the clusters, so each uses names of its own. A test that changes nodes does not
// call t.Parallel, and then has the clusters to itself.
package browser
