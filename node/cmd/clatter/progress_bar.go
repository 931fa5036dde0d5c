package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

// progressBar shows the steps of a transfer or a search on standard error, if that is a terminal.
type progressBar struct {
	out   io.Writer // nil if nothing is shown
	stop  func()
	style barStyle

	mu          sync.Mutex // guards what follows
	step        string     // "" while there is nothing to show
	began       time.Time
	done, total int64 // total is 0 if unknown
	drawn       bool
	ended       bool
}

// barStyle is how a bar looks.
type barStyle struct {
	amount func(int64) string // formats done and total
	delay  time.Duration      // a step that is shorter is not shown
	erase  bool               // the bar disappears at its end
}

// newProgress returns a bar for bytes that is hidden until begin. Call end before printing anything else.
func (a *app) newProgress() *progressBar { return a.newBar(barStyle{amount: byteSize}) }

// newTaskProgress begins a bar for tasks that appears only if the step is slow, and that end erases.
func (a *app) newTaskProgress(step string) *progressBar {
	tasks := func(n int64) string { return countOf(int(n), "task") }
	p := a.newBar(barStyle{amount: tasks, delay: 500 * time.Millisecond, erase: true})
	p.begin(step)
	return p
}

func (a *app) newBar(style barStyle) *progressBar {
	p := &progressBar{stop: func() {}, style: style}
	if !isTerminal(a.stderr) || os.Getenv("TERM") == "dumb" {
		return p
	}
	p.out = a.stderr
	quit := make(chan struct{})
	var drawing sync.WaitGroup
	drawing.Go(func() {
		ticker := time.NewTicker(100 * time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				p.update(func() {})
			case <-quit:
				return
			}
		}
	})
	p.stop = sync.OnceFunc(func() { close(quit); drawing.Wait() })
	return p
}

// begin starts a step, in place of the one before.
func (p *progressBar) begin(step string) {
	p.update(func() { p.step, p.began, p.done, p.total = step, time.Now(), 0, 0 })
}

func (p *progressBar) set(done, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done, p.total = done, total
}

// counter returns a writer that advances the bar.
func (p *progressBar) counter(total int64) io.Writer { return &byteCounter{bar: p, total: total} }

type byteCounter struct {
	bar         *progressBar
	done, total int64
}

func (c *byteCounter) Write(b []byte) (int, error) {
	c.done += int64(len(b))
	c.bar.set(c.done, c.total)
	return len(b), nil
}

// end leaves the last state of the bar on its line, or erases it. It may be called again.
func (p *progressBar) end() {
	p.stop()
	p.update(func() {})
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !p.drawn || p.ended:
	case p.style.erase:
		_, _ = io.WriteString(p.out, "\r\x1b[K")
	default:
		_, _ = io.WriteString(p.out, "\n")
	}
	p.ended = true
}

// update applies change and draws the bar.
func (p *progressBar) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	if p.out == nil || p.step == "" || p.ended || time.Since(p.began) < p.style.delay {
		return
	}
	p.drawn = true
	line := p.step
	switch done := min(p.done, p.total); {
	case p.total > 0:
		const width = 24
		filled := int(done * width / p.total)
		line += fmt.Sprintf(" [%s%s] %3d%%  %s of %s", strings.Repeat("=", filled), strings.Repeat(" ", width-filled),
			done*100/p.total, p.style.amount(done), p.style.amount(p.total))
	case p.done > 0:
		line += " " + p.style.amount(p.done)
	}
	line += "  " + elapsedSince(p.began)
	columns, _, _ := terminalSize(p.out)
	_, _ = io.WriteString(p.out, "\r"+line[:min(len(line), max(columns-1, 0))]+"\x1b[K")
}

// byteSize formats n as 512 B, 1.5 KiB or 2.0 GiB.
func byteSize(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	size, unit := float64(n)/1024, 0
	for ; size >= 1024 && unit < 3; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGT"[unit])
}
