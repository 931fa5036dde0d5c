package service_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/node/service"
)

func serve(t *testing.T, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s
}

// refusingAddr returns a loopback address that refuses connections. It is the local end of an
// open connection, so no other test can listen there.
func refusingAddr(t *testing.T) string {
	conn, err := net.Dial("tcp", serve(t, http.NotFound).Listener.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, conn.Close()) })
	return conn.LocalAddr().String()
}

func clientOf(t *testing.T, c *service.Catalog, next http.RoundTripper) *http.Client {
	client := &http.Client{Transport: c.Transport(next)}
	t.Cleanup(client.CloseIdleConnections)
	return client
}

func post(client *http.Client, url string, body io.Reader) (string, error) {
	resp, err := client.Post(url, "text/plain", body)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	text, err := io.ReadAll(resp.Body)
	return string(text), err
}

func echo(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/moved" {
		http.Redirect(w, r, "/", http.StatusTemporaryRedirect)
		return
	}
	body, err := io.ReadAll(r.Body)
	_, _ = fmt.Fprint(w, r.Host, " ", string(body), " ", err) // the client checks it
}

func TestARequestMovesOnAfterAFailedDial(t *testing.T) {
	testsize.LargeRaced(t)
	c, s := open(t, nodetest.Single(t)), serve(t, echo)
	client := clientOf(t, c, nil)
	for i := range 5 { // each name starts without avoided instances
		name := fmt.Sprint("orders", i)
		for _, in := range []service.Instance{{Addr: refusingAddr(t), Weight: 10_000}, {Addr: s.Listener.Addr().String()}} {
			in.Name, in.Tags = name, []string{"v1.2"}
			registerAs(t, c, in)
		}
		host := "v1.2." + name + ".service.clatter"
		got, err := post(client, "http://"+host+"/moved", strings.NewReader("body"))
		require.NoError(t, err)
		require.Equal(t, host+" body <nil>", got)
	}
	got, err := post(client, s.URL, nil)
	require.NoError(t, err)
	require.Equal(t, s.Listener.Addr().String()+"  <nil>", got, "other hosts are passed on")
	_, err = post(client, "http://v2.orders0.service.clatter", nil)
	require.ErrorIs(t, err, service.ErrNoInstance)

	register(t, c, refusingAddr(t))
	register(t, c, refusingAddr(t))
	_, err = post(client, "http://orders.service.clatter", io.LimitReader(strings.NewReader("body"), 4))
	require.ErrorContains(t, err, "refused")
}

func TestARequestThatWasSentIsNeverRepeated(t *testing.T) {
	testsize.LargeRaced(t)
	c := open(t, nodetest.Single(t))
	var received atomic.Int32
	for range 3 {
		register(t, c, serve(t, func(http.ResponseWriter, *http.Request) { received.Add(1); panic(http.ErrAbortHandler) }).Listener.Addr().String())
	}
	_, err := post(clientOf(t, c, nil), "http://orders.service.clatter", strings.NewReader("pay"))
	require.Error(t, err)
	require.EqualValues(t, 1, received.Load())
}

func TestTLSVerifiesTheLogicalName(t *testing.T) {
	testsize.LargeRaced(t)
	c, s := open(t, nodetest.Single(t)), httptest.NewTLSServer(http.HandlerFunc(echo))
	defer s.Close()
	register(t, c, s.Listener.Addr().String())
	_, err := post(clientOf(t, c, s.Client().Transport), "https://orders.service.clatter", nil)
	var wrongHost x509.HostnameError
	require.ErrorAs(t, err, &wrongHost, "the certificate is for the instance's IP address")
	require.Equal(t, "orders.service.clatter", wrongHost.Host)

	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	got, err := post(clientOf(t, c, &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "example.com"}}), "https://orders.service.clatter", nil)
	require.NoError(t, err)
	require.Equal(t, "orders.service.clatter  <nil>", got)

	_, err = post(clientOf(t, c, struct{ http.RoundTripper }{http.DefaultTransport}), "https://orders.service.clatter", nil)
	require.ErrorIs(t, err, consensus.ErrInvalid)
}

func TestARollingRestartLosesNoRequest(t *testing.T) {
	testsize.Large(t)
	cluster := nodetest.New(t, 3)
	caller := open(t, cluster.Node(0))
	client := clientOf(t, caller, nil)
	var answered atomic.Int64
	start := func(i int) (*httptest.Server, *service.Registration) {
		s := serve(t, echo)
		return s, register(t, open(t, cluster.Node(i)), s.Listener.Addr().String())
	}
	servers, regs := make([]*httptest.Server, 3), make([]*service.Registration, 3)
	for i := range 3 {
		servers[i], regs[i] = start(i)
	}

	// A request holds its caller's lock, so that the test can wait for the ones under way.
	var underWay sync.RWMutex
	var callers sync.WaitGroup
	var stop atomic.Bool
	defer func() { stop.Store(true); callers.Wait() }()
	for range 4 {
		callers.Go(func() {
			for !stop.Load() {
				underWay.RLock()
				_, err := post(client, "http://orders.service.clatter", strings.NewReader("order"))
				underWay.RUnlock()
				if answered.Add(1); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := range 3 {
		before := answered.Load()
		require.NoError(t, regs[i].Drain(t.Context(), "deploy"))
		require.Eventually(t, func() bool {
			list, err := caller.Lookup(t.Context(), "orders")
			return err == nil && !strings.Contains(fmt.Sprint(addrsOf(list)), servers[i].Listener.Addr().String()) && answered.Load() > before+50
		}, time.Minute, time.Millisecond)
		underWay.Lock() // in a deploy, this is the second of waiting after Drain
		before = answered.Load()
		underWay.Unlock()
		servers[i].Close()
		require.NoError(t, regs[i].Close(t.Context()))
		require.Eventually(t, func() bool { return answered.Load() > before+50 }, time.Minute, time.Millisecond)
		servers[i], regs[i] = start(i)
	}
}
