package workqueue_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// Event carries a protobuf message as a payload. structpb.Value stands for a generated type of yours. It
// has a oneof, which the default encoding cannot read back.
type Event struct{ Message *structpb.Value }

func (e Event) MarshalBinary() ([]byte, error) { return proto.Marshal(e.Message) }

func (e *Event) UnmarshalBinary(b []byte) error {
	e.Message = new(structpb.Value)
	return proto.Unmarshal(b, e.Message)
}

// A payload with MarshalBinary and UnmarshalBinary chooses its own encoding, here protobuf.
func Example_protobuf() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	err := node.Run(ctx, node.Config{Logger: slog.New(slog.DiscardHandler)}, func(ctx context.Context, n *node.Node) error {
		events, err := workqueue.Open[Event](n, "events", workqueue.Config{})
		if err != nil {
			return err
		}
		if _, err := events.Submit(ctx, Event{structpb.NewStringValue("signed up")}); err != nil {
			return err
		}
		return events.Handle(ctx, func(_ context.Context, t *workqueue.Task[Event]) error {
			fmt.Println(t.Payload.Message.GetStringValue())
			stop() // ends the example
			return nil
		}, workqueue.Workers{N: 1})
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: signed up
}
