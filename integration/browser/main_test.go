//go:build browser

package browser

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/sync/errgroup"

	"ottla/integration/process"
	"ottla/internal/console"
)

// patience turns a hang into a failure.
const patience = 30 * time.Second

// What all tests share.
var (
	binary   = os.Getenv("OTTLA")
	chromium context.Context
	open     = &cluster{name: "open"}
	secured  = &cluster{name: "secured", secured: true}
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := runSuite(m); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func runSuite(m *testing.M) error {
	dir, err := os.MkdirTemp("", "ottla-browser")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if binary == "" {
		binary = filepath.Join(dir, "ottla")
		if err := process.Build(binary); err != nil {
			return err
		}
	}
	var closeBrowser func()
	chromium, closeBrowser = newBrowser(filepath.Join(dir, "chromium"))
	defer closeBrowser()
	var starting errgroup.Group
	starting.Go(func() error { return chromedp.Do(chromium) })
	for _, c := range []*cluster{open, secured} {
		defer c.stop()
		starting.Go(func() error { return c.start(filepath.Join(dir, c.name)) })
	}
	if err := starting.Wait(); err != nil {
		return err
	}
	if m.Run() != 0 {
		return fmt.Errorf("tests failed\n%s%s", open.errorLog(), secured.errorLog())
	}
	if flag.Lookup("test.run").Value.String() != "" || flag.Lookup("test.skip").Value.String() != "" {
		return nil
	}
	return checkEveryRouteWasDriven()
}

func newBrowser(profile string) (context.Context, func()) {
	options := []chromedp.ExecAllocatorOption{chromedp.ExecPath("chromium"), chromedp.UserDataDir(profile)}
	for _, name := range []string{
		"headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
		"disable-component-update", "disable-sync",
	} {
		options = append(options, chromedp.Flag(name, true))
	}
	// These cost CPU time with every window or page load, and change nothing that a page can see.
	options = append(options, chromedp.Flag("disable-features",
		"RenderDocument,BackForwardCache,PaintHolding,SpareRendererForSitePerProcess,WebUIOmniboxPopup,"+
			"WebUIOmniboxAimPopup,InitialWebUI,AutofillServerCommunication,OptimizationHints,Translate"))
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, cancel := chromedp.NewContext(allocator)
	return ctx, func() { cancel(); stop() }
}

// checkEveryRouteWasDriven runs after the last test, because it needs the requests of all.
func checkEveryRouteWasDriven() error {
	var missing []string
	for _, c := range []*cluster{open, secured} {
		for _, route := range console.Routes() {
			if _, driven := c.driven.Load(route); !driven {
				missing = append(missing, c.name+": "+route)
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("no test drives these routes: %q", missing)
	}
	return nil
}

// eachCluster runs a test without and with login, side by side.
func eachCluster(t *testing.T, test func(t *testing.T, c *cluster)) {
	for _, c := range []*cluster{open, secured} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// eventually repeats check until it returns nil.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.After(patience)
	for err := check(); err != nil; err = check() {
		select {
		case <-deadline:
			t.Fatal(err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
