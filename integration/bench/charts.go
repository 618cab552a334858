package main

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

const (
	chartWidth               = 720
	ottlaColour, kafkaColour = "#0d9488", "#94a3b8"
)

// chart is an SVG image. It has a background of its own, so that it is legible on light and dark pages.
type chart struct{ body []byte }

func (c *chart) add(format string, args ...any) { c.body = fmt.Appendf(c.body, format+"\n", args...) }

func (c *chart) text(x, y float64, anchor, text string) {
	c.add(`<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>`, x, y, anchor, html.EscapeString(text))
}

func (c *chart) bar(x, y, width, height float64, colour string) {
	c.add(`<rect x="%.0f" y="%.0f" width="%.0f" height="%.0f" rx="2" fill="%s"/>`, x, y, width, height, colour)
}

func (c *chart) finish(title string, height float64) []byte {
	for i, key := range [][2]string{{"ottla", ottlaColour}, {"Apache Kafka", kafkaColour}} {
		c.bar(20+80*float64(i), 42, 16, 16, key[1])
		c.text(42+80*float64(i), 55, "start", key[0])
	}
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%.0f" role="img" `+
		`font-family="system-ui, sans-serif" font-size="13" fill="#1e293b">
<title>%s</title>
<rect width="100%%" height="100%%" rx="6" fill="#fff"/>
<text x="20" y="28" font-size="15" font-weight="600">%[3]s</text>
%s</svg>
`, chartWidth, height, html.EscapeString(title), c.body)
}

// share is ottla's figure over Apache Kafka's.
type share struct {
	label string
	ratio float64
}

// comparisonChart leaves out the workloads in which Apache Kafka was not warm, because they favour ottla.
func (r *report) comparisonChart() []byte {
	var cpu, throughput []share
	for _, h := range headline {
		ratio := ratioOf(r.middle(h.workload, ottlaDefault, h.of), r.middle(h.workload, kafkaDefault, h.of))
		switch {
		case ratio == 0 || slices.Contains(r.unsteady, h.workload):
		case h.charted:
			label, _, _ := strings.Cut(h.label, ", CPU")
			cpu = append(cpu, share{label, ratio})
		case h.rateLabel != "":
			throughput = append(throughput, share{h.rateLabel, ratio})
		}
	}
	return drawShares(cpu, throughput)
}

// drawShares draws a pair of bars for each share, all on one scale that fits the longest.
func drawShares(cpu, throughput []share) []byte {
	const left, width, step = 270.0, 390.0, 26.0
	longest := 1.0
	for _, s := range slices.Concat(cpu, throughput) {
		longest = max(longest, s.ratio)
	}
	var c chart
	y := 74.0
	part := func(heading string, shares []share) {
		c.add(`<text x="20" y="%.0f" font-weight="600">%s</text>`, y+13, heading)
		y += step
		for _, s := range shares {
			c.text(left-10, y+13, "end", s.label)
			c.bar(left, y, width*s.ratio/longest, 8, ottlaColour)
			c.bar(left, y+9, width/longest, 8, kafkaColour)
			c.text(left+width+48, y+13, "end", fmt.Sprintf("%.0f %%", 100*s.ratio))
			y += step
		}
	}
	part("Broker CPU time: less is better", cpu)
	part("Throughput: more is better", throughput)
	return c.finish("ottla as a share of Apache Kafka. Only ottla syncs before it acknowledges.", y+10)
}

// latencyChart has a logarithmic axis of time, over whole powers of ten.
func (r *report) latencyChart() []byte {
	const left, right, top, bottom = 80.0, 680.0, 80.0, 300.0
	type curve struct {
		variant      variant
		perMille     int
		colour, dash string
		ms           []float64
	}
	curves := []curve{
		{kafkaDefault, 500, kafkaColour, "5 4", nil}, {kafkaDefault, 990, kafkaColour, "none", nil},
		{ottlaDefault, 500, ottlaColour, "5 4", nil}, {ottlaDefault, 990, ottlaColour, "none", nil},
	}
	low, high := math.Inf(1), math.Inf(-1)
	for i := range curves {
		k := &curves[i]
		for _, rate := range curveRates {
			k.ms = append(k.ms, r.middle("latency-curve", k.variant, figureNamed(curveFigure(k.perMille, rate))))
		}
		low = min(low, math.Floor(math.Log10(slices.Min(k.ms))))
		high = max(high, math.Floor(math.Log10(slices.Max(k.ms)))+1)
	}
	x := func(rate int) float64 { return left + (right-left)*float64(rate)/float64(slices.Max(curveRates)) }
	y := func(ms float64) float64 { return bottom - (bottom-top)*(math.Log10(ms)-low)/(high-low) }
	var c chart
	for power := int(low); power <= int(high); power++ {
		ms := math.Pow10(power)
		c.add(`<path d="M%.0f %.0fH%.0f" stroke="#e2e8f0"/>`, left, y(ms), right)
		c.text(left-8, y(ms)+4, "end", fmt.Sprint(ms, " ms"))
	}
	for _, rate := range curveRates {
		c.text(x(rate), bottom+20, "middle", fmt.Sprint(rate/1000))
	}
	c.text((left+right)/2, bottom+42, "middle", "thousand records of 1 KB a second")
	for _, k := range curves {
		var points []string
		for i, rate := range curveRates {
			points = append(points, fmt.Sprintf("%.0f,%.0f", x(rate), y(k.ms[i])))
		}
		c.add(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2.5" stroke-dasharray="%s"/>`,
			strings.Join(points, " "), k.colour, k.dash)
	}
	return c.finish("Time until a record is acknowledged, on one node: p99 (solid) and p50 (dashed)", bottom+58)
}
