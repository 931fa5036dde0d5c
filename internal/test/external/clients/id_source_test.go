package clients

import (
	"fmt"
	"regexp"
	"sync"
	"testing"
)

const chosenUUID = "3f2b8c1e-5d4a-4b6f-9a7e-0c1d2e3f4a5b"

var generatedID = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$`)

// describeID returns the method of a request, its ID and the source that it names.
func (x exchange) describeID() string {
	id := x.RequestID
	if id != chosenUUID && generatedID.MatchString(id) {
		id = "generated"
	}
	return fmt.Sprintf("%s %q %v", x.method, id, x.r.Header.Values("Clatter-Id-Source"))
}

var callsWithIDs = map[string]string{
	"py": `
import clatter, sys
token, uuid, *agents = sys.argv[1:]
client = clatter.Client(*agents, token=token)
for options in {}, {"requestId": None}, {"requestId": ""}, {"requestId": "a"}, {"request_id": uuid}:
    client.call("AddCounter", **options)
client.submit("q", 1)
client.submit("q", 1, requestId="b")
client.call("Get")
client.call("RegisterService", requestId="c")
with client.lock("l", requestId="d") as hold:
    hold.put("k", b"")
    hold.call("Txn", request_id="e")
client.lead("e", lambda hold: None)
client.work("q", lambda task: task.call("Delete"))`,
	"js": `
import { Client } from './clatter.mjs';
const [token, uuid, ...agents] = process.argv.slice(2);
const client = new Client(agents, { token });
for (const options of [{ requestId: undefined }, { requestId: null }, { requestId: '' }, { requestId: 'a' }, { request_id: uuid }]) {
  await client.call('AddCounter', options);
}
await client.submit('q', 1);
await client.submit('q', 1, { requestId: 'b' });
await client.call('Get', {});
await client.call('RegisterService', { requestId: 'c' });
await client.lock('l', async (hold) => {
  await hold.put('k', '');
  await hold.call('Txn', { request_id: 'e' });
}, { requestId: 'd' });
await client.lead('e', () => {});
await client.work('q', (task) => task.call('Delete', {}));`,
}

func TestEveryAttemptOfACallSaysWhoChoseItsRequestID(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		calls := make(chan string, 100)
		var mu sync.Mutex
		attempts := map[string]int{}

		urls := scriptedAgents(t, func(x exchange) {
			switch x.method {
			case "OpenSession":
				x.answer(opened, 1)
				return
			case "RenewSession", "ExtendTask", "CloseSession", "Unlock", "Resign":
				x.answer(renewed, 600000)
				return
			case "FinishTask":
				<-x.r.Context().Done()
				return
			}

			mu.Lock()
			attempts[x.method+x.RequestID]++
			first := attempts[x.method+x.RequestID] == 1
			mu.Unlock()

			calls <- x.describeID()
			switch {
			case first:
				x.refuse("no-quorum")
			case x.method == "ReserveTask":
				x.answer(scriptedTask, "r")
			default:
				x.answer(`{"id":"d1","hold":"h","token":"7","validForMs":600000}`)
			}
		})
		launch(t, l.program(t, callsWithIDs[l.name], nil, token, chosenUUID, urls[0], urls[1]))

		for _, want := range []string{
			`AddCounter "generated" [automatic]`,
			`AddCounter "generated" [automatic]`,
			`AddCounter "generated" [automatic]`,
			`AddCounter "a" [program]`,
			`AddCounter "` + chosenUUID + `" [program]`,
			`SubmitTask "generated" [automatic]`,
			`SubmitTask "b" [program]`,
			`Get "" []`,
			`RegisterService "c" [program]`,
			`Lock "d" [program]`,
			`Put "generated" [automatic]`,
			`Txn "e" [program]`,
			`Campaign "generated" [automatic]`,
			`ReserveTask "generated" [automatic]`,
			`Delete "generated" [automatic]`,
		} {
			requireEvents(t, calls, want, want)
		}
	})
}
