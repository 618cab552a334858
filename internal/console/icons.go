package console

import (
	"fmt"
	"html/template"
)

// iconPaths holds the strokes of each icon on a grid of 24 by 24.
var iconPaths = map[string]string{
	"overview":      "M3 12h4l3-8 4 16 3-8h4",
	"topics":        "M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 17l9 5 9-5",
	"schemas":       "M9 4C4 4 8 12 3 12c5 0 1 8 6 8M15 4c5 0 1 8 6 8-5 0-1 8-6 8",
	"groups":        "M9 4a3.5 3.5 0 100 7 3.5 3.5 0 000-7M2 20c0-7 14-7 14 0M16 4.5c4 1 4 5 0 6M19 15c2 1 3 2.5 3 5",
	"queues":        "M3 13l3-8h12l3 8v6H3zM3 13h5l1 3h6l1-3h5",
	"transactions":  "M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4",
	"nodes":         "M3 4h18v7H3zM3 13h18v7H3zM7 7.5h.01M7 16.5h.01",
	"reassignments": "M3 7h4l9 10h5M3 17h4l9-10h5M18 4l3 3-3 3M18 14l3 3-3 3",
	"storage":       "M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0",
	"mirrors":       "M12 3v18M8 7v10H2zM16 7v10h6z",
	"configs":       "M4 6h10M18 6h2M14 3.5v5M4 12h2M10 12h10M10 9.5v5M4 18h11M19 18h1M15 15.5v5",
	"clients":       "M9 3v5M15 3v5M6 8h12v3a6 6 0 01-12 0zM12 17v4",
	"teams":         "M4 4h7v7H4zM13 4h7v7h-7zM4 13h7v7H4zM16.5 13v7M13 16.5h7",
	"users":         "M12 3a4 4 0 100 8 4 4 0 000-8M4 21c0-9 16-9 16 0",
	"acls":          "M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4",
	"quotas":        "M5 19a9 9 0 1114 0M12 14l4-5",
	"search":        "M11 4a7 7 0 100 14 7 7 0 000-14M16 16l5 5",
	"plus":          "M12 5v14M5 12h14",
	"trash":         "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13",
	"check":         "M12 3a9 9 0 100 18 9 9 0 000-18M8 12l3 3 5-6",
	"alert":         "M12 3l10 17H2zM12 10v4M12 17h.01",
	"info":          "M12 3a9 9 0 100 18 9 9 0 000-18M12 11v5M12 8h.01",
	"lock":          "M5 11h14v10H5zM8 11V7a4 4 0 018 0v4",
	"theme":         "M20 14A8.5 8.5 0 1110 4a7 7 0 0010 10",
	"logout":        "M10 4H4v16h6M9 12h12M17 8l4 4-4 4",
	"menu":          "M4 6h16M4 12h16M4 18h16",
	"play":          "M7 4l13 8-13 8z",
	"pause":         "M8 5v14M16 5v14",
	"download":      "M12 4v11M7 11l5 5 5-5M4 20h16",
}

// icon is the only template function that returns markup. All of it comes from iconPaths.
func icon(name string) (template.HTML, error) {
	path, ok := iconPaths[name]
	if !ok {
		return "", fmt.Errorf("there is no icon %q", name)
	}
	return template.HTML(`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true"><path d="` + path + `"/></svg>`), nil
}
