package main

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// These units follow their number without a space.
const (
	perSecond = "/s"
	ofACore   = "% of a core"
	times     = "×"
)

const setUpColumn = "clatter's set-up"

// compared returns the rows that have a column for each system and a result, and the systems that have a result in one of them.
func (rec *record) compared(rows []row, systems []peer) ([]row, []peer) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool {
		return r.own || r.memory || r.suite != nil || len(rec.series(r.name, ours, "").rounds) == 0
	})
	systems = slices.DeleteFunc(slices.Clone(systems), func(s peer) bool {
		return !slices.ContainsFunc(rows, func(r row) bool { return len(rec.seriesIn(r, s.name, "").rounds) > 0 })
	})
	return rows, systems
}

// seriesIn returns a system's results in a row, which a peer may have measured in row.peersAs.
func (rec *record) seriesIn(r row, system, part string) series {
	if system != ours && r.peersAs != "" && len(rec.series(r.name, system, "").rounds) == 0 {
		return rec.series(r.peersAs, system, part)
	}
	return rec.series(r.name, system, part)
}

// columns returns the name and version of each system.
func (rec *record) columns(systems []peer) (titles []string) {
	for _, s := range systems {
		titles = append(titles, strings.TrimSpace(peerTitle(s.name)+" "+rec.Versions[s.name]))
	}
	return titles
}

// headlineTable has only the medians, with the best of each row in bold. It has no ratios, because those
// are taken within each round, and so can differ from the quotient of two medians.
func (rec *record) headlineTable(rows []row, systems []peer) string {
	rows, systems = rec.compared(rows, systems)
	var lines [][]string
	for _, r := range rows {
		line := []string{r.title}
		for _, s := range systems {
			figure := rec.seriesIn(r, s.name, "")
			beaten := slices.ContainsFunc(systems, func(other peer) bool { return rec.seriesIn(r, other.name, "").beats(figure) })
			cell := figure.String()
			if cell != "" && !beaten {
				cell = "**" + cell + "**"
			}
			line = append(line, cell)
		}
		lines = append(lines, line)
	}
	return markdown(append([]string{"Workload"}, rec.columns(systems)...), lines)
}

// peerTable has a column for each system that has a result in one of the rows.
func (rec *record) peerTable(rows []row, systems []peer) string {
	rows, systems = rec.compared(rows, systems)
	var lines [][]string
	for _, r := range rows {
		line := r.heading("")
		for _, s := range systems {
			line = append(line, rec.cell(r, s.name))
		}
		lines = append(lines, line)
	}
	return markdown(append([]string{"Workload", setUpColumn}, rec.columns(systems)...), lines)
}

// cell has a system's figure and any p99, and for a peer how many times as fast clatter is.
func (rec *record) cell(r row, system string) string {
	figure := rec.seriesIn(r, system, "")
	text := figure.String()
	if p99 := rec.seriesIn(r, system, p99Part).String(); p99 != "" {
		text += ", p99 " + p99
	}
	if ratio := rec.series(r.name, ours, "").speedup(figure).String(); system != ours && ratio != "" {
		text += "<br>" + ours + " " + ratio
	}
	return text
}

// suiteTable has a line for each part of the suites that have peers.
func (rec *record) suiteTable(rows []row) string {
	var lines [][]string
	for _, r := range rows {
		if r.own || r.suite == nil {
			continue
		}
		parts, systems := rec.labels(r.name)
		for _, part := range parts {
			base := rec.series(r.name, ours, part)
			var ratios []string
			for _, s := range systems {
				if ratio := base.speedup(rec.series(r.name, s, part)).String(); s != ours && ratio != "" {
					ratios = append(ratios, ratio+" as fast as "+s)
				}
			}
			lines = append(lines, append(r.heading(part), base.String(), strings.Join(ratios, "; ")))
		}
	}
	return markdown([]string{"Workload", setUpColumn, ours, "Ratio"}, lines)
}

// ownTable has a line for each row without peers.
func (rec *record) ownTable(rows []row) string {
	var lines [][]string
	for _, r := range rows {
		if parts, _ := rec.labels(r.name); r.own && len(parts) > 0 {
			for i, part := range parts {
				parts[i] = strings.TrimPrefix(part+": "+rec.series(r.name, ours, part).String(), ": ")
			}
			lines = append(lines, append(r.heading(""), strings.Join(parts, "; ")))
		}
	}
	return markdown([]string{"Workload", "Set-up", "Result"}, lines)
}

// memoryTable has the peaks of clatter and asynq's Redis, each with its range over the rounds.
func (rec *record) memoryTable(rows []row) string {
	var lines [][]string
	for _, r := range rows {
		if !r.memory {
			continue
		}
		line := []string{r.title}
		for _, system := range []string{ours, "asynq"} {
			peak := rec.series(r.name, system, "")
			cell := peak.String()
			if len(peak.rounds) > 1 {
				least, _, most := peak.spread()
				cell += fmt.Sprintf(" (%s–%s)", rounded(least, 3), rounded(most, 3))
			}
			line = append(line, cell)
		}
		lines = append(lines, line)
	}
	redis := strings.TrimSpace("Redis " + rec.Versions["redis"])
	asynq := strings.TrimSpace("asynq " + rec.Versions["asynq"])
	return markdown([]string{"Workload", "clatter's largest voter", redis + " with " + asynq}, lines)
}

func markdown(header []string, lines [][]string) string {
	if len(lines) == 0 {
		return ""
	}
	text := fmt.Sprintf("| %s |\n|%s\n", strings.Join(header, " | "), strings.Repeat("---|", len(header)))
	for _, line := range lines {
		text += "| " + strings.Join(line, " | ") + " |\n"
	}
	return text
}

// spread needs at least one round.
func (s series) spread() (least, middle, most float64) {
	values := slices.Sorted(maps.Values(s.rounds))
	return values[0], median(values), values[len(values)-1]
}

// beats reports whether both have results, and s has the higher median rate or the shorter median time.
func (s series) beats(other series) bool {
	if len(s.rounds) == 0 || len(other.rounds) == 0 {
		return false
	}
	_, mine, _ := s.spread()
	_, theirs, _ := other.spread()
	if s.unit == perSecond {
		return mine > theirs
	}
	return mine < theirs
}

// String returns the median, and for a ratio also the range over the rounds.
func (s series) String() string {
	if len(s.rounds) == 0 {
		return ""
	}
	least, middle, most := s.spread()
	if s.unit != times || len(s.rounds) == 1 {
		return format(middle, s.unit)
	}
	return fmt.Sprintf("%s (%s–%s)", format(middle, times), rounded(least, 2), rounded(most, 2))
}

func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// format gives a ratio two significant digits, and other figures three.
func format(value float64, unit string) string {
	switch unit {
	case times:
		return rounded(value, 2) + unit
	case "", perSecond, ofACore:
		return rounded(value, 3) + unit
	}
	return rounded(value, 3) + " " + unit
}

// rounded keeps so many significant digits, and separates thousands.
func rounded(value float64, significant int) string {
	if value <= 0 || (value < 10 && significant > 2 && value == math.Trunc(value)) { // a count
		return fmt.Sprintf("%.3g", value)
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(value, 'e', significant-1, 64), "e")
	value, _ = strconv.ParseFloat(mantissa+"e"+exponent, 64)
	magnitude, _ := strconv.Atoi(exponent)
	decimals := max(significant-1-magnitude, 0)
	text := strconv.FormatFloat(value, 'f', decimals, 64)
	for at := len(text) - 3; decimals == 0 && at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
