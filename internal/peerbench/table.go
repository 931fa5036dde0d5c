package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

const (
	perSecond = "/s"
	ofACore   = "% of a core"
)

// printTables prints the medians as Markdown.
func printTables(p *plan, results []result) {
	header := []string{"Workload"}
	for _, s := range p.peers {
		header = append(header, s.name)
	}
	var compared, own [][]string
	for _, r := range p.rows {
		if r.own {
			own = append(own, []string{r.title, parts(results, r), r.target})
			continue
		}
		line := []string{r.title}
		for _, s := range p.peers {
			line = append(line, cell(results, r, s.name))
		}
		compared = append(compared, append(line, strings.TrimSpace(r.target+" "+r.rival)))
	}
	if len(compared) > 0 {
		fmt.Print("\nIn brackets: how many times as fast clatter is.\n")
	}
	printTable(append(header, "Target"), compared)
	printTable([]string{"Workload", "Result", "Target"}, own)
}

func printTable(header []string, lines [][]string) {
	if len(lines) == 0 {
		return
	}
	fmt.Printf("\n| %s |\n|%s\n", strings.Join(header, " | "), strings.Repeat("---|", len(header)))
	for _, line := range lines {
		fmt.Printf("| %s |\n", strings.Join(line, " | "))
	}
}

// summary returns the median of a part of a row. ok is false if there is no result.
func summary(results []result, row, peer, part string) (value float64, unit string, ok bool) {
	var values []float64
	for _, r := range results {
		if r.Row == row && r.Peer == peer && r.Part == part {
			values, unit = append(values, r.Value), r.Unit
		}
	}
	if len(values) == 0 {
		return 0, "", false
	}
	return median(values), unit, true
}

func cell(results []result, r row, peer string) string {
	theirs, unit, ok := summary(results, r.name, peer, "")
	if !ok {
		return ""
	}
	base, _, ok := summary(results, r.name, ours, "")
	if !ok || peer == ours {
		return format(theirs, unit)
	}
	ratio := theirs / base
	if unit == perSecond {
		ratio = base / theirs
	}
	return fmt.Sprintf("%s (%s×)", format(theirs, unit), format(ratio, ""))
}

// parts lists all parts of a row that compares clatter with itself.
func parts(results []result, r row) string {
	var names, cells []string
	for _, one := range results {
		if one.Row == r.name && !slices.Contains(names, one.Part) {
			value, unit, _ := summary(results, r.name, ours, one.Part)
			names = append(names, one.Part)
			cells = append(cells, strings.TrimPrefix(one.Part+": "+format(value, unit), ": "))
		}
	}
	return strings.Join(cells, "; ")
}

func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// format rounds to three significant digits.
func format(value float64, unit string) string {
	digits := 0
	if value > 0 {
		digits = 2 - int(math.Floor(math.Log10(value)))
	}
	scale := math.Pow10(digits)
	text := strconv.FormatFloat(math.Round(value*scale)/scale, 'f', max(digits, 0), 64)
	for at := len(text) - 3; digits <= 0 && at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	if unit == "" || unit == perSecond || unit == ofACore {
		return text + unit
	}
	return text + " " + unit
}
