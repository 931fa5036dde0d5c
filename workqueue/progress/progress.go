// Package progress shows how far a queue has come: on a terminal a bar that is drawn over
// itself and fits its width, elsewhere a line now and then, and on Windows as well.
//
//	progress.Show(os.Stderr, q.Progress(ctx))
package progress

import (
	"fmt"
	"io"
	"iter"
	"os"
	"strings"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/workqueue"
)

// Show writes all progress to out until that ends. It writes only to out; what others write to
// the same terminal meanwhile stands above the bar, or in it. Errors of out are of no account.
//
// On a terminal the lines that under returns are drawn anew below each bar, as far as they fit
// the width that it is given. Control characters in them are shown as escape sequences, and a tab
// as a space. Nobody else should write there then.
func Show(out io.Writer, all iter.Seq[workqueue.Progress], under ...func(width int) []string) {
	terminal, _ := out.(*os.File)
	told := -1
	var last workqueue.Progress
	drawn, below := false, 0
	for p := range all {
		last = p
		if width, ok := columns(terminal); ok {
			width-- // in the last column some terminals begin a new line
			lines := []string{Bar(p, width)}
			for _, f := range under {
				lines = append(lines, f(width)...)
			}
			fmt.Fprint(out, over(below), frame(lines, width))
			drawn, below = true, len(lines)-1
			continue
		}
		if tenth := share(p) / 10; p.Total > 0 && tenth > told && p.Left() > 0 {
			told = tenth
			fmt.Fprintln(out, p)
		}
	}
	switch {
	case drawn:
		fmt.Fprintln(out)
	case last.Total > 0:
		fmt.Fprintln(out, last)
	}
}

// over goes back to the line of the bar from so many lines below it.
func over(below int) string {
	if below == 0 {
		return "\r"
	}
	return fmt.Sprintf("\r\x1b[%dA", below)
}

// frame is lines that leave nothing of what was drawn there, and below, before.
func frame(lines []string, width int) string {
	for i, l := range lines {
		lines[i] = display.Text(strings.ReplaceAll(l, "\t", " "))
		if r := []rune(lines[i]); len(r) > width {
			lines[i] = string(r[:max(width, 0)])
		}
	}
	return strings.Join(lines, "\x1b[K\n") + "\x1b[J"
}

// share is how many percent are finished; 100 only if all is.
func share(p workqueue.Progress) int {
	if p.Total == 0 {
		return 0
	}
	return (p.Done + p.Failed) * 100 / p.Total
}

const shortest = 10 // of a bar that is worth drawing

// Bar is progress in a line of at most width columns:
//
//	[=======>          ]  42 %  423 of 1000, 3 failed, 8 running, 42/s, 14s left
//
// Where that does not fit the last parts are left out, and then the bar.
func Bar(p workqueue.Progress, width int) string {
	percent := fmt.Sprintf("%3d %%", share(p))
	parts := strings.Split(p.String(), ", ")
	for n := len(parts); n >= 0; n-- {
		text := percent
		if n > 0 {
			text += "  " + strings.Join(parts[:n], ", ")
		}
		if room := width - len(text) - len("[] "); room >= shortest {
			return bar(p, min(room, 40)) + " " + text
		}
	}
	return percent[:max(0, min(width, len(percent)))]
}

func bar(p workqueue.Progress, width int) string {
	full := share(p) * width / 100
	if full == width {
		return "[" + strings.Repeat("=", width) + "]"
	}
	return "[" + strings.Repeat("=", full) + ">" + strings.Repeat(" ", width-full-1) + "]"
}
