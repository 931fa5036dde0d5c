package once_test

import (
	"bytes"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/once"
	"github.com/clatter-go/clatter/node/nodetest"
)

// repeater sends requests with one key to a handler that has no names for its callers.
type repeater struct {
	handler http.Handler
	runs    int
}

func newRepeater(t *testing.T, response string) *repeater {
	t.Helper()
	p := &repeater{}
	p.handler = once.Handler(nodetest.Single(t), func(*http.Request) string { return "" }, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		p.runs++
		w.Header().Add("Set-Cookie", "inner=1")
		_, _ = w.Write([]byte(response))
	}))
	return p
}

func (p *repeater) send(t *testing.T, method, body string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, "/", strings.NewReader(body))
	r.Header.Set(once.KeyHeader, "k")
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	w.Header().Add("Set-Cookie", "outer=1")
	p.handler.ServeHTTP(w, r)
	return w
}

func TestAnUnnamedCallerGetsNoResponseOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newRepeater(t, "for ada")
		for range 2 {
			w := p.send(t, "POST", "", "Cookie", "user=ada")
			require.Equal(t, "for ada", w.Body.String())
			require.Equal(t, []string{"outer=1", "inner=1"}, w.Header().Values("Set-Cookie"))
		}
		require.Equal(t, http.StatusUnprocessableEntity, p.send(t, "POST", "", "Cookie", "user=eve").Code)
		require.Equal(t, http.StatusUnprocessableEntity, p.send(t, "POST", "").Code)
		require.Equal(t, 1, p.runs)

		p.handler = once.Handler(nodetest.Single(t), nil, http.NotFoundHandler())
		require.Equal(t, http.StatusInternalServerError, p.send(t, "POST", "").Code)
	})
}

func TestAResponseThatIsTooLargeRunsAgainOnlyForAGet(t *testing.T) {
	for method, want := range map[string][2]int{"POST": {http.StatusGone, 1}, "GET": {http.StatusOK, 2}} {
		synctest.Test(t, func(t *testing.T) {
			p := newRepeater(t, strings.Repeat("x", 2<<20))
			require.Equal(t, 2<<20, p.send(t, method, "").Body.Len())
			require.Equal(t, want[0], p.send(t, method, "").Code)
			require.Equal(t, want[1], p.runs)
		})
	}
}

func TestARepeatedFormMayHaveAnotherBoundary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newRepeater(t, "stored")
		upload := func(text string) int {
			var body bytes.Buffer
			form := multipart.NewWriter(&body)
			require.NoError(t, form.WriteField("text", text))
			require.NoError(t, form.Close())
			return p.send(t, "POST", body.String(), "Content-Type", form.FormDataContentType()).Code
		}
		require.Equal(t, []int{http.StatusOK, http.StatusOK, http.StatusUnprocessableEntity}, []int{upload("a"), upload("a"), upload("b")})
		require.Equal(t, 1, p.runs)
	})
}
