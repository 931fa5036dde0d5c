package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// With a window of 0, the key is taken until its task has ended.
func ExampleUnique() {
	err := node.Run(context.Background(), node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		exports, err := workqueue.Open[string](n, "exports", workqueue.Config{})
		if err != nil {
			return err
		}
		first, err := exports.Submit(ctx, "ada", workqueue.Unique("export/ada", 0))
		if err != nil {
			return err
		}

		// A duplicate is not submitted. Its error comes with the ID of the task that has the key.
		second, err := exports.Submit(ctx, "ada", workqueue.Unique("export/ada", 0))
		fmt.Println("duplicate:", errors.Is(err, workqueue.ErrDuplicate), "same task:", second == first)

		task, err := exports.Reserve(ctx, time.Minute)
		if err != nil {
			return err
		}
		if err := task.Ack(ctx); err != nil {
			return err
		}

		// The task is done, so its key is free. With a window of an hour, it would stay taken for that hour.
		third, err := exports.Submit(ctx, "ada", workqueue.Unique("export/ada", 0))
		fmt.Println("duplicate:", errors.Is(err, workqueue.ErrDuplicate), "same task:", third == first)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// duplicate: true same task: true
	// duplicate: false same task: false
}

// Three edits in quick succession cause one run, which gets the last payload.
func ExampleDebounce() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		index, err := workqueue.Open[string](n, "index", workqueue.Config{})
		if err != nil {
			return err
		}
		for _, text := range []string{"draft 1", "draft 2", "draft 3"} {
			if _, err := index.Submit(ctx, text, workqueue.Debounce("document/7", 50*time.Millisecond)); err != nil {
				return err
			}
		}
		stats, err := index.Stats(ctx)
		if err != nil {
			return err
		}
		fmt.Println("tasks:", stats.Scheduled+stats.Ready)

		return index.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
			defer stop() // ends the example
			fmt.Println("indexing", t.Payload)
			return nil
		}, workqueue.Workers{N: 1})
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// tasks: 1
	// indexing draft 3
}

// The final task of a group runs when the group is closed and all of its members have ended,
// whether or not they succeeded. With a unique key, the code that fills the group is safe to repeat.
func ExampleQueue_OpenGroup() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	resize := func(ctx context.Context, n *node.Node) error {
		photos, err := workqueue.Open[string](n, "photos", workqueue.Config{})
		if err != nil {
			return err
		}
		return photos.Handle(ctx, func(_ context.Context, t *workqueue.Task[string]) error {
			if t.Payload == "notes.txt" {
				return workqueue.Dead(errors.New("not an image"))
			}
			return nil
		}, workqueue.Workers{N: 4})
	}
	submitAlbum := func(ctx context.Context, albums, photos *workqueue.Queue[string], name string, files []string) error {
		group, err := albums.OpenGroup(ctx, name, workqueue.Unique(name, 24*time.Hour)) // name is the final task's payload
		if err != nil && !errors.Is(err, workqueue.ErrDuplicate) {
			return err
		}

		members, err := albums.GroupInfo(ctx, group.ID)
		if errors.Is(err, workqueue.ErrNotFound) {
			return nil // the group of an earlier call has finished, and is forgotten
		}
		if err != nil {
			return err
		}
		if members.Total == 0 { // SubmitSlice adds all members or none
			if _, err := photos.SubmitSlice(ctx, files, workqueue.InGroup(group)); err != nil {
				return err
			}
		}
		return albums.CloseGroup(ctx, group.ID)
	}
	publish := func(ctx context.Context, n *node.Node) error {
		photos, err := workqueue.Open[string](n, "photos", workqueue.Config{})
		if err != nil {
			return err
		}
		albums, err := workqueue.Open[string](n, "albums", workqueue.Config{})
		if err != nil {
			return err
		}

		for range 2 { // the second call stands for a retry, and adds nothing
			if err := submitAlbum(ctx, albums, photos, "holiday", []string{"beach.png", "notes.txt", "hills.png"}); err != nil {
				return err
			}
		}

		return albums.Handle(ctx, func(ctx context.Context, t *workqueue.Task[string]) error {
			defer stop() // ends the example
			members, err := albums.GroupInfo(ctx, t.ID)
			if err != nil {
				return err
			}
			fmt.Printf("publishing %s with %d of %d photos\n", t.Payload, members.Succeeded, members.Total)
			return nil
		}, workqueue.Workers{N: 1})
	}

	if err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, resize, publish); err != nil {
		log.Fatal(err)
	}
	// Output:
	// publishing holiday with 2 of 3 photos
}
