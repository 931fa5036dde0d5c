package clients

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAHandlerPassesItsClientToAChildProcess(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
import multiprocessing
def child(client):
    with client.lock("l"):
        client.close()
def handle(task):
    for method in multiprocessing.get_all_start_methods():
        process = multiprocessing.get_context(method).Process(target=child, args=(client,))
        process.start()
        process.join()
        assert process.exitcode == 0 and task.valid and not task.stopping, method
if __name__ == "__main__":
    def report(task):
        try:
            print(handle(task) or "passed")
        except Exception as error:
            print(repr(error))
    client.submit("q", 1)
    client.work("q", report)`)
	require.Equal(t, "passed", next())
}

// Python 3.12.0 to 3.12.2 cannot, and the error then names the step.
func TestAPythonWorkerOutlivesTheMainThread(t *testing.T) {
	t.Parallel()
	_, next := languages[0].script(t, startAgent(t), `
def work():
    threading.main_thread().join()
    try:
        client.work("q", lambda task: print("ok"))
    except RuntimeError as error:
        print("ok" if "join this thread" in str(error) else error)
client.submit("q", 1)
threading.Thread(target=work).start()`)
	require.Equal(t, "ok", next())
}
