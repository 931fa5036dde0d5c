package main

import (
	"fmt"
	"html"
	"slices"
	"strings"
)

// Sizes are in pixels.
const (
	panelWidth = 430
	labelWidth = 130
	barLength  = 200 // of a panel's largest result
	lineHeight = 22
	margin     = 16
)

// The chart has its own background, because a page's theme can differ from the system's.
const chartStyle = `<style>
text{font:13px system-ui,sans-serif;fill:#1f2328}.title{font-weight:600}.page{fill:#fff}.peer{fill:#b6bec8}.ours{fill:#3b8eea}path{stroke:#1f2328}
@media (prefers-color-scheme:dark){text{fill:#e6edf3}.page{fill:#0d1117}.peer{fill:#59636e}path{stroke:#e6edf3}}
</style>
`

// chart returns an SVG image with a panel of bars for each of chartRows, two abreast.
func (rec *record) chart() string {
	var body strings.Builder
	top, bottom, panels := margin, margin, 0
	for _, r := range rows {
		parts, systems := rec.labels(r.name)
		if !slices.Contains(split(chartRows), r.name) || len(parts) == 0 {
			continue
		}
		if panels%2 == 0 {
			top = bottom
		}
		fmt.Fprintf(&body, "<g transform=\"translate(%d %d)\">\n", margin+panels%2*panelWidth, top)
		bottom = max(bottom, top+rec.panel(&body, r, parts[0], systems)+margin)
		body.WriteString("</g>\n")
		panels++
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img">
<title>clatter beside other systems</title>
%[3]s<rect class="page" width="100%%" height="100%%" rx="6"/>
%s<text x="%d" y="%d">Bars are medians, and lines span the rounds. Each panel has its own scale.</text>
</svg>
`, 2*panelWidth+margin, bottom+2*margin, chartStyle, &body, margin, bottom+margin)
}

// panel draws one part of a row, and returns its height.
func (rec *record) panel(w *strings.Builder, r row, part string, systems []string) int {
	systems = slices.DeleteFunc(systems, func(s string) bool { return len(rec.series(r.name, s, part).rounds) == 0 })
	var largest float64
	for _, s := range systems {
		_, _, most := rec.series(r.name, s, part).spread()
		largest = max(largest, most)
	}
	title := strings.TrimSuffix(r.title+", "+part, ", ")
	if rec.series(r.name, systems[0], part).unit != perSecond {
		title += " (less is better)"
	}
	fmt.Fprintf(w, "<text class=\"title\" y=\"13\">%s</text>\n", html.EscapeString(title))
	x := func(value float64) float64 { return labelWidth + barLength*value/largest }
	for i, name := range systems {
		s, y, class := rec.series(r.name, name, part), (i+1)*lineHeight, "peer"
		if name == ours {
			class = "ours"
		}
		least, middle, most := s.spread()
		fmt.Fprintf(w, `<text y="%d">%s</text>`, y+13, html.EscapeString(peerTitle(name)))
		fmt.Fprintf(w, `<rect class="%s" x="%d" y="%d" width="%.1f" height="17"/>`, class, labelWidth, y, x(middle)-labelWidth)
		fmt.Fprintf(w, `<path d="M%.1f %d.5H%.1f"/>`, x(least), y+8, x(most))
		fmt.Fprintf(w, "<text x=\"%.1f\" y=\"%d\">%s</text>\n", x(most)+6, y+13, html.EscapeString(s.String()))
	}
	return (len(systems) + 1) * lineHeight
}
