package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"time"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/workqueue"
)

// web submits a task for each request.
type web struct{ addr string }

func (s web) run(ctx context.Context, n *node.Node) error {
	emails, err := openEmails(n)
	if err != nil {
		return err
	}
	thumbnails, err := openThumbnails(n)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("POST /emails", submit(emails, "to", func(to string) email { return email{To: to} }))
	mux.Handle("POST /thumbnails", submit(thumbnails, "image", func(name string) thumbnail { return thumbnail{Image: name} }))
	fmt.Printf("try: curl -d to=ada@example.com %s/emails\n", s.addr)
	return n.ListenAndServe(ctx, &http.Server{Addr: s.addr, Handler: http.MaxBytesHandler(mux, 4096), ReadHeaderTimeout: 5 * time.Second})
}

// submit makes a task of a form field, and answers with its ID once the cluster has stored it.
func submit[T any](q *workqueue.Queue[T], field string, payload func(string) T) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		value := r.PostFormValue(field)
		if value == "" {
			http.Error(w, "the form needs the field "+field+", and may have 4,096 bytes", http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), 10*time.Second) // a submit waits while no worker runs
		defer cancel()
		id, err := q.Submit(ctx, payload(value))
		if err != nil {
			log.Println(err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(http.StatusAccepted)
		_, _ = fmt.Fprintln(w, id) // the task is stored even if the client has gone
	}
}
