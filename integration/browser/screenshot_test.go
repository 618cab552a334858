//go:build browser

package browser

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

var (
	screenshotDir = os.Getenv("SCREENSHOTS")
	photographed  sync.Map // names
)

// wideWindow has the desktop layout. Without screenshots it is small, because the CPU paints every pixel.
func wideWindow() chromedp.Action[chromedp.Void] {
	if screenshotDir == "" {
		return chromedp.EmulateViewport(900, 300)
	}
	return chromedp.EmulateViewport(1280, 800)
}

// hideScrollbars keeps a screenshot of a long page as wide as the window.
func hideScrollbars(ctx context.Context, _ *chromedp.Target) error {
	_, err := chromedp.Call(ctx, emulation.SetScrollbarsHidden, emulation.SetScrollbarsHiddenParams{Hidden: true})
	return err
}

func colorScheme(scheme string) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
		})
		return err
	})
}

// screenshotOnce saves the first page that the suite loads from each path with each status.
func (b *tab) screenshotOnce(address string) {
	b.t.Helper()
	u, err := url.Parse(address)
	must(b.t, err)
	name := strings.ReplaceAll(strings.Trim(u.Path, "/"), "/", "-")
	if name = strings.TrimPrefix(name, "console-"); name == "" {
		name = "overview"
	}
	if b.status != 200 {
		name += fmt.Sprint("-", b.status)
	}
	b.screenshot(name)
}

// screenshot saves the page as NAME.light.png, NAME.dark.png and NAME.narrow.png, if SCREENSHOTS is
// set and the name is new. It fails the test if the narrow window has to scroll sideways.
func (b *tab) screenshot(name string) {
	b.t.Helper()
	if _, taken := photographed.LoadOrStore(name, true); taken || screenshotDir == "" {
		return
	}
	must(b.t, os.MkdirAll(screenshotDir, 0o755))
	save := func(variant string, setup ...chromedp.Action[chromedp.Void]) {
		b.do(setup...)
		ctx, cancel := context.WithTimeout(b.ctx, patience)
		defer cancel()
		png, err := chromedp.Run(ctx, chromedp.FullScreenshot(100))
		must(b.t, err)
		must(b.t, os.WriteFile(filepath.Join(screenshotDir, name+"."+variant+".png"), png, 0o644))
	}
	save("dark", chromedp.Func(hideScrollbars), colorScheme("dark"))
	save("light", colorScheme("light"))
	save("narrow", chromedp.EmulateViewport(390, 800))
	if evaluate[bool](b, `() => document.documentElement.scrollWidth > innerWidth`) {
		b.t.Errorf("%s is wider than a narrow window", name)
	}
	b.do(wideWindow())
}
