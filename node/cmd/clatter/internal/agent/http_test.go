package agent

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/ingresstest"
)

func TestTheHTTPServerBoundsItsClientsAndStillAnswersProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		pipes := ingresstest.New(t)
		_, stop := ServeHTTP(t.Context(), pipes, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "ok")
		}), slog.New(slog.NewTextHandler(&log, nil)))
		defer stop()
		const head = "GET / HTTP/1.1\r\nHost: a\r\n"
		large := head + "X: " + strings.Repeat("x", 1_000_000)
		stillOpen := func(n int, request string) int {
			var conns []net.Conn
			for range n {
				conns = append(conns, pipes.Send(request))
			}
			synctest.Wait()
			return len(slices.DeleteFunc(conns, ingresstest.IsClosed))
		}
		answers := func(c net.Conn) {
			res, err := http.ReadResponse(bufio.NewReader(c), nil)
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, res.StatusCode)
			require.NoError(t, res.Body.Close())
			synctest.Wait()
		}

		reused := pipes.Send("")
		for range 6 { // an answered request no longer counts
			_, err := io.WriteString(reused, large+"\r\n\r\n")
			require.NoError(t, err)
			answers(reused)
		}
		require.Equal(t, 4, stillOpen(8, large))
		require.Equal(t, httpLimits.Conns, stillOpen(httpLimits.Conns+10, head))
		answers(pipes.Send(head + "\r\n"))
		require.Equal(t, 1, strings.Count(log.String(), "closes connections"))

		unread, unsent := pipes.Send(head+"\r\n"), pipes.Send(head+"Content-Length: 10\r\n\r\n")
		time.Sleep(100 * time.Second)
		require.True(t, ingresstest.IsClosed(unread))
		require.True(t, ingresstest.IsClosed(unsent))
	})
}
