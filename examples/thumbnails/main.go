// Thumbnails makes images, and small ones of them on all nodes of a cluster: tasks with results,
// one that can never succeed, and a node that leaves in the middle, whose work the others do.
//
//	go run ./examples/thumbnails     # ends by itself, after some seconds
//
// While it works a terminal shows how far it is, and below that what each node has made (#) and
// has before it (.):
//
//	[====================>             ]  59 %  72 of 121, 4 running, 36/s, 1s left
//	n1  27 ###########################..
//	n2  23 #######################..
//	n3  22 ###################### has left
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
	"github.com/clatter-go/clatter/workqueue/progress"
)

const (
	pictures = 120
	side     = 64 // of a picture, in pixels
	small    = 16 // of its thumbnail
)

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // only the story
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := run(ctx, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "thumbnails: failed:", err)
		os.Exit(1)
	}
	fmt.Println("thumbnails: ok")
}

// picture is the payload of a task: all that a node needs to do it.
type picture struct {
	Name string
	PNG  []byte
}

func run(ctx context.Context, out, bar io.Writer) error {
	nodes, err := cluster(ctx, 3)
	defer func() {
		for _, n := range nodes {
			n.Close()
		}
	}()
	if err != nil {
		return err
	}
	working, stop := context.WithCancel(ctx)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	for _, n := range nodes {
		q, err := workqueue.Open[picture](n, "thumbnails", workqueue.Config{})
		if err != nil {
			return err
		}
		workers.Go(func() { _ = q.Handle(working, shrink, workqueue.Workers{N: 2}) })
	}
	// One node submits. The others have the same queue, and nobody says who does what.
	q, err := workqueue.Open[picture](nodes[0], "thumbnails", workqueue.Config{})
	if err != nil {
		return err
	}
	ids, err := q.SubmitAll(ctx, album)
	if err != nil {
		return err
	}
	made := &lanes{by: map[string]int{}}
	shown := make(chan struct{})
	workers.Go(func() {
		defer close(shown)
		progress.Show(bar, q.Progress(working), func(int) []string { return made.draw(working, q) })
	})
	for i, id := range ids {
		if i == len(ids)/2 {
			workers.Go(func() { _ = nodes[2].Leave(ctx) }) // what it has not begun goes to the others
		}
		res, err := q.Wait(ctx, id)
		if err != nil {
			return err
		}
		var thumb []byte
		made.add(res.Node, res.Into(&thumb))
	}
	<-shown
	return made.tell(out)
}

// cluster starts nodes that find each other: the first one founds, the others join it.
func cluster(ctx context.Context, n int) (nodes []*node.Node, err error) {
	for i := range n {
		cfg := node.Config{Name: fmt.Sprintf("n%d", i+1)}
		if i > 0 {
			cfg.Join = []string{nodes[0].Addr()}
		}
		one, err := node.Start(ctx, cfg)
		if err != nil {
			return nodes, err
		}
		if nodes = append(nodes, one); one.Ready(ctx) != nil {
			return nodes, context.Cause(ctx)
		}
	}
	return nodes, nil
}

// album yields the pictures, and one that is none.
func album(yield func(picture, []workqueue.TaskOption) bool) {
	for i := range pictures {
		if !yield(paint(i), nil) {
			return
		}
	}
	yield(picture{Name: "torn.png", PNG: []byte("this is no picture")}, nil)
}

// paint makes a picture that is like no other.
func paint(i int) picture {
	img := image.NewRGBA(image.Rect(0, 0, side, side))
	for y := range side {
		for x := range side {
			img.SetRGBA(x, y, color.RGBA{uint8(x * (i + 1)), uint8(y), uint8(x ^ y ^ i), 255})
		}
	}
	var b bytes.Buffer
	_ = png.Encode(&b, img) // a buffer takes all
	return picture{Name: fmt.Sprintf("%02d.png", i), PNG: b.Bytes()}
}

// shrink is the handler. What it returns decides what becomes of the task.
func shrink(ctx context.Context, t *workqueue.Task[picture]) error {
	select {
	case <-time.After(time.Duration(50+rand.IntN(200)) * time.Millisecond): // a photograph takes longer than these
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	img, err := png.Decode(bytes.NewReader(t.Payload.PNG))
	if err != nil {
		return workqueue.Dead(fmt.Errorf("%s: %w", t.Payload.Name, err)) // no further attempt can help
	}
	thumb := image.NewRGBA(image.Rect(0, 0, small, small))
	step := img.Bounds().Dx() / small
	for y := range small {
		for x := range small {
			thumb.Set(x, y, img.At(x*step, y*step))
		}
	}
	var b bytes.Buffer
	if err := png.Encode(&b, thumb); err != nil {
		return err // tried again, later and later
	}
	return t.SetResult(b.Bytes())
}

// lanes is what each node has made.
type lanes struct {
	mu     sync.Mutex // guards what follows
	by     map[string]int
	failed []error
}

func (l *lanes) add(node string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failed = append(l.failed, err)
		return
	}
	l.by[node]++
}

// draw returns a line for each node. What a node has before it the queue knows.
func (l *lanes) draw(ctx context.Context, q *workqueue.Queue[picture]) (lines []string) {
	stats, err := q.Stats(ctx)
	if err != nil {
		return nil
	}
	has := map[string]int{}
	for _, n := range stats.Nodes {
		has[n.Node] = n.Running
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.by)) {
		line := fmt.Sprintf("%s %3d %s%s", name, l.by[name], strings.Repeat("#", l.by[name]), strings.Repeat(".", has[name]))
		if _, here := has[name]; !here {
			line += " has left"
		}
		lines = append(lines, line)
	}
	return lines
}

// tell sums up who did what.
func (l *lanes) tell(out io.Writer) error {
	for _, err := range l.failed {
		fmt.Fprintln(out, err)
	}
	all := 0
	for _, name := range slices.Sorted(maps.Keys(l.by)) {
		fmt.Fprintf(out, "%s made %d\n", name, l.by[name])
		all += l.by[name]
	}
	fmt.Fprintln(out, all, "thumbnails")
	if all != pictures {
		return errors.New("a picture is missing")
	}
	return nil
}
