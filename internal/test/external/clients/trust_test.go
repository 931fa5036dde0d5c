package clients

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPythonKeepsItsDefaultTLSContextUntilTheAuthoritiesChange(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/"
	certify(t, dir+"server", "IP:127.0.0.1")
	certify(t, dir+"other", "IP:127.0.0.1")
	a := startAgent(t, "--api-tls-cert", dir+"server.pem", "--api-tls-key", dir+"server.key")

	_, next := launch(t, languages[0].program(t, `import clatter, os, pickle, shutil, ssl, sys, time
os.chdir(sys.argv[2])
now, loads, load = 0, [], ssl.SSLContext.load_default_certs
time.monotonic = lambda: now
clatter._PATIENCE = 0
ssl.SSLContext.load_default_certs = lambda *args: loads.append(1) or load(*args)

def call(what, client):
    loads.clear()
    try:
        client.submit("q", 1)
        print(what, "trusted", len(loads))
    except clatter.Error as error:
        print(what, "refused" if "CERTIFICATE_VERIFY" in str(error) else error, len(loads))

shutil.copy("server.pem", "ca.pem")
os.environ["SSL_CERT_FILE"] = "ca.pem"
client = clatter.Client(sys.argv[1])
call("first", client)
call("second", client)
call("pickled", pickle.loads(pickle.dumps(client)))  # as for a pool of processes
now += 60
call("later", client)
shutil.copy("other.pem", "ca.pem")
call("file rewritten", client)
os.environ["SSL_CERT_FILE"] = "server.pem"
call("variable set", client)
call("own context", clatter.Client(sys.argv[1], tls=ssl.create_default_context(cafile="other.pem")))
os.environ["SSL_CERT_FILE"] = "other.pem"
call("variable set", client)
call("own context", clatter.Client(sys.argv[1], tls=ssl.create_default_context(cafile="server.pem")))
ssl._create_default_https_context = lambda: ssl.create_default_context(cafile="server.pem")
call("own default", client)`, nil, "https://"+a.API, dir))

	for _, want := range []string{
		"first trusted 1", "second trusted 0", "pickled trusted 0", "later trusted 1", "file rewritten refused 1",
		"variable set trusted 1", "own context refused 0", "variable set refused 1", "own context trusted 0", "own default trusted 0",
	} {
		require.Equal(t, want, next())
	}
}
