package ingress

import (
	"io"
	"net/http"
	"time"
)

// The handlers of this module run in their users' servers. A timeout that such a server has stays
// in force, and the deadlines here apply only where it has none.

func serverOf(r *http.Request) *http.Server {
	if server, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok {
		return server
	}
	return new(http.Server)
}

// Writer returns a w whose writes fail if the client does not take a piece within [PieceTime].
func Writer(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
	if serverOf(r).WriteTimeout > 0 {
		return w
	}
	return writer{w}
}

type writer struct{ http.ResponseWriter }

func (w writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w writer) Write(b []byte) (int, error) {
	control := http.NewResponseController(w.ResponseWriter) // it fails for a wrapper that hides the connection
	n, err := writePieces(w.ResponseWriter.Write, b, func() { _ = control.SetWriteDeadline(time.Now().Add(PieceTime)) })
	if err == nil {
		_ = control.SetWriteDeadline(time.Time{})
	}
	return n, err
}

// Body returns the body of r, whose reads fail if the client does not send a piece within [PieceTime].
// Call stop after the last read.
func Body(w http.ResponseWriter, r *http.Request) (body io.ReadCloser, stop func()) {
	if serverOf(r).ReadTimeout > 0 || r.Body == nil || r.Body == http.NoBody {
		return r.Body, func() {}
	}
	b := &reader{ReadCloser: r.Body, control: http.NewResponseController(w)}
	return b, func() {
		if b.ended { // otherwise the server reads on, to find the next request
			_ = b.control.SetReadDeadline(time.Time{})
		}
	}
}

type reader struct {
	io.ReadCloser
	control *http.ResponseController
	left    int // of the current piece
	ended   bool
}

func (r *reader) Read(b []byte) (int, error) {
	if r.left <= 0 {
		r.left = PieceSize
		_ = r.control.SetReadDeadline(time.Now().Add(PieceTime)) // it fails for a wrapper that hides the connection
	}
	n, err := r.ReadCloser.Read(b)
	r.left, r.ended = r.left-n, err == io.EOF
	return n, err
}
