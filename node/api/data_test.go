package api_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/api"
	pb "github.com/clatter-go/clatter/node/api/clatterv1"
	"github.com/clatter-go/clatter/node/nodetest"
	"github.com/clatter-go/clatter/workqueue"
)

func TestEveryMethodAnswersAnEmptyRequest(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		methods := pb.File_clatter_proto.Services().Get(0).Methods()
		for i := range methods.Len() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			r := c.send(ctx, string(methods.Get(i).Name()), "{}")
			cancel()
			require.Contains(t, []int{http.StatusOK, http.StatusBadRequest}, r.Code, "%s: %s", methods.Get(i).Name(), r.Body)
		}
	})
}

func TestKeysAreWrittenOnlyUnderTheirConditions(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		rev := c.ok("Put", `{"key":"a","value":"MQ==","if_revision":0}`).get("revision")
		c.fails("conflict", "Put", `{"key":"a","ifRevision":0}`)
		c.fails("invalid", "Put", `{"key":"a","guard":""}`)
		require.Contains(t, c.send(t.Context(), "Put", `{"key":"a","ifRev":0}`).get("message"), "ifRev")
		require.Equal(t, "MQ==", c.ok("Get", `{"key":"a"}`).get("value"))
		require.Contains(t, c.send(t.Context(), "Put", `{"key":"a","value":"a b"}`).get("message"), "base64")
		const txn = `{"checks":[{"key":"a","revision":%q}],"writes":[{"key":"a","delete":true},{"key":"b","ttlMs":1000}]}`
		c.ok("Txn", txn, rev)
		c.fails("conflict", "Txn", txn, rev)
		require.Equal(t, "0", c.ok("Delete", `{"key":"a"}`).get("revision"))

		_, err := n.KV("").Put(t.Context(), "\xff", nil)
		require.NoError(t, err)
		page := c.ok("Scan", `{"limit":1}`)
		require.Equal(t, "b", page.get("entries.0.key"))
		page = c.ok("Scan", `{"cursor":%q}`, page.get("cursor"))
		require.Equal(t, []string{"/w==", ""}, []string{page.get("entries.0.binaryKey"), page.get("cursor")})

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		lines := c.send(ctx, "Watch", fmt.Sprintf(`{"afterRevision":%q}`, rev)).Body.String()
		require.Equal(t, []string{"DELETE", "PUT", "PUT", "DELETE"}, regexp.MustCompile("INIT|PUT|DELETE").FindAllString(lines, -1))
	})
}

func TestATTLIsReadKeptAndExtended(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		left := func() float64 {
			ms, err := strconv.ParseFloat(c.ok("GetTTL", `{"key":"a"}`).get("ttlMs"), 64)
			require.NoError(t, err)
			return ms
		}
		c.fails("not-found", "GetTTL", `{"key":"a"}`)
		c.fails("not-found", "Touch", `{"key":"a","ttlMs":1}`)
		first := c.ok("Put", `{"key":"a","ttlMs":60000}`).get("revision")
		time.Sleep(20 * time.Second)
		c.ok("Put", `{"key":"a","value":"MQ==","keepTtl":true}`)
		require.InDelta(t, 40_000, left(), 1000)

		c.fails("conflict", "Touch", `{"key":"a","ttlMs":1,"ifRevision":%q}`, first)
		c.fails("invalid", "Touch", `{"key":"a"}`)
		c.fails("invalid", "Txn", `{"writes":[{"key":"a","delete":true,"keepTtl":true}]}`)
		held := c.ok("Lock", `{"session":%q,"name":"l"}`, c.session()).get("hold")
		c.ok("Touch", `{"key":"a","ttlMs":90000,"guard":%q}`, held)
		c.ok("Unlock", `{"hold":%q}`, held)
		c.fails("lost", "Touch", `{"key":"a","ttlMs":1,"guard":%q}`, held)
		require.InDelta(t, 90_000, left(), 1000)
		require.Equal(t, "MQ==", c.ok("Get", `{"key":"a"}`).get("value"))
	})
}

func TestOneKeyIsWatchedWhileItsPrefixIsDeleted(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		c.ok("Txn", `{"writes":[{"key":"a"},{"key":"ab"},{"key":"ac"},{"key":"b"}]}`)
		c.fails("invalid", "Watch", `{"prefix":"a","key":"a"}`)
		c.fails("invalid", "DeletePrefix", `{}`)
		for key, want := range map[string]string{"ab": `INIT "ab"`, "aa": ""} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			require.Equal(t, want, watched(c.send(ctx, "Watch", fmt.Sprintf(`{"key":%q}`, key))))
			cancel()
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		watch := make(chan reply, 1)
		go func() { watch <- c.send(ctx, "Watch", `{"key":"a"}`) }()
		time.Sleep(time.Second)
		require.Equal(t, "3", c.ok("DeletePrefix", `{"prefix":"a"}`).get("deleted"))
		require.Equal(t, `INIT "a" DELETE "a"`, watched(<-watch))
		require.Equal(t, "b", c.ok("Scan", `{}`).get("entries.0.key"))
	})
}

// watched returns the kinds and keys that a watch has printed.
func watched(r reply) string {
	var all []string
	for _, m := range regexp.MustCompile(`(INIT|PUT|DELETE).*?"key": ?("\w+")`).FindAllStringSubmatch(r.Body.String(), -1) {
		all = append(all, m[1:]...)
	}
	return strings.Join(all, " ")
}

func TestAllowSaysWhenTheBucketIsFull(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		require.Equal(t, "1500", c.ok("Allow", `{"name":"l","rate":2,"burst":5,"tokens":3}`).get("resetAfterMs"))
		c.fails("invalid", "Allow", `{"name":"l","rate":1,"burst":5}`)
	})
}

func TestARepeatThroughAnotherNodeTakesEffectOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		c, other := mount(t, cluster.Node(0), byHeader), mount(t, cluster.Node(1), byHeader)
		s := c.session()
		held := c.ok("Lock", `{"session":%q,"name":"l"}`, s).get("hold")
		requests := map[string]string{
			"Put":        fmt.Sprintf(`{"key":"k","guard":%q,"requestId":"1"}`, held),
			"AddCounter": `{"name":"c","delta":"9007199254740993","requestId":"2"}`,
			"Allow":      `{"name":"r","rate":1,"perMs":3600000,"requestId":"3"}`,
			"SubmitTask": `{"queue":"q","payload":{"a":1,"b":2},"delayMs":5,"requestId":"4"}`,
		}
		first := map[string]string{}
		for method, body := range requests {
			first[method] = c.ok(method, "%s", body).Body.String()
		}
		cluster.Crash(0)
		cluster.Restart(0)
		c = mount(t, cluster.Node(0), byHeader)
		for method, body := range requests {
			require.Equal(t, first[method], other.ok(method, "%s", body).Body.String())
			require.Equal(t, first[method], c.ok(method, "%s", body).Body.String())
		}
		require.Equal(t, "9007199254740993", c.ok("GetCounter", `{"name":"c"}`).get("value"))
		require.Equal(t, "false", c.as("bob").ok("Allow", "%s", requests["Allow"]).get("allowed"))
		c.fails("request-id-reused", "AddCounter", `{"name":"c","delta":1,"requestId":"2"}`)
		c.fails("session-expired", "Put", `{"key":"k","guard":%q,"requestId":"5"}`, held)
		other.fails("wrong-node", "RenewSession", `{"session":%q}`, s)
	})
}

func TestErrorsTellUnknownFromNotApplied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cluster := nodetest.New(t, 3)
		leader := cluster.Index(cluster.WaitLeader(t.Context()))
		c := mount(t, cluster.Node(leader), api.Config{})
		c.ok("AddCounter", `{"name":"c","delta":1}`)
		cluster.Isolate(leader)
		c.fails("unknown", "AddCounter", `{"name":"c","delta":10,"requestId":"1"}`)
		c.fails("no-quorum", "AddCounter", `{"name":"c","delta":100}`)
		cluster.Heal()
		time.Sleep(10 * time.Second)
		require.Equal(t, "11", c.ok("AddCounter", `{"name":"c","delta":10,"requestId":"1"}`).get("value"))
	})
}

type order struct {
	ID  int64     `json:"order_id"`
	Due time.Time `json:"due"`
}

func TestPayloadsAndResultsCrossLanguages(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		ctx, want := t.Context(), order{1<<53 + 1, time.Unix(60, 0)}
		const asJSON, fromGo = `{"order_id":9007199254740993,"due":"1970-01-01T00:01:00Z"}`, `{"ID":9007199254740993,"Due":{"$time":"1970-01-01T00:01:00Z"}}`
		q, err := workqueue.Open[order](n, "q", workqueue.Config{})
		require.NoError(t, err)
		c.fails("invalid", "SubmitTask", `{"queue":"q","payload":%s}`, asJSON)
		id := c.ok("SubmitTask", `{"queue":"q","payloadJson":%q}`, asJSON).get("id")
		c.fails("timeout", "WaitTask", `{"queue":"q","id":%q,"waitMs":0}`, id)
		r, err := q.Reserve(ctx, time.Minute)
		require.NoError(t, err)
		require.NoError(t, r.SetResult(r.Payload))
		require.NoError(t, r.Ack(ctx))
		require.Equal(t, fromGo, c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("resultJson"))

		goID, err := q.Submit(ctx, want)
		require.NoError(t, err)
		task := c.ok("ReserveTask", `{"session":%q,"queue":"q"}`, c.session())
		require.Equal(t, fromGo, task.get("task.payloadJson"))
		c.ok("FinishTask", `{"reservation":%q,"resultJson":%q}`, task.get("task.reservation"), asJSON)
		result, err := q.Wait(ctx, goID)
		require.NoError(t, err)
		var got order
		require.NoError(t, result.Into(&got))
		require.Equal(t, order{want.ID, want.Due.UTC()}, got)
	})
}

func TestAReservationEndsOnce(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		s := c.session()
		reserve := func(requestID string) string {
			return c.ok("ReserveTask", `{"session":%q,"queue":"q","leaseMs":1000,"waitMs":5000,"requestId":%q}`, s, requestID).get("task.reservation")
		}
		require.Empty(t, reserve("1"))
		id := c.ok("SubmitTask", `{"queue":"q","payload":null,"uniqueKey":"u"}`).get("id")
		require.Equal(t, "true", c.ok("SubmitTask", `{"queue":"q","payload":null,"uniqueKey":"u"}`).get("duplicate"))
		first := reserve("1")
		require.Equal(t, first, reserve("1"))
		promise := c.ok("ExtendTask", `{"reservation":%q,"leaseMs":3000}`, first).promise()
		c.ok("ExtendTask", `{"reservation":%q,"leaseMs":100}`, first)
		second := reserve("2")
		require.True(t, time.Now().After(promise))
		c.fails("lost", "ExtendTask", `{"reservation":%q}`, first)
		c.fails("lost", "FinishTask", `{"reservation":%q}`, first)

		c.fails("invalid", "FinishTask", `{"reservation":%q,"resultJson":"{"}`, second)
		for range 2 {
			c.ok("FinishTask", `{"reservation":%q,"error":"again"}`, second)
			c.fails("invalid", "FinishTask", `{"reservation":%q}`, second)
			time.Sleep(time.Second)
		}
		c.ok("FinishTask", `{"reservation":%q,"snoozeMs":0}`, reserve("3"))
		c.ok("FinishTask", `{"reservation":%q,"dead":"never"}`, reserve("4"))
		require.Equal(t, "dead", c.ok("WaitTask", `{"queue":"q","id":%q}`, id).get("state"))
		c.ok("CloseSession", `{"session":%q}`, s)
		c.failsForGood("session-expired", "FinishTask", `{"reservation":%q,"error":"again"}`, second)
	})
}

func TestABusyCallerKeepsNoTaskFromOthers(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		for range 20 {
			c.ok("SubmitTask", `{"queue":"q","payload":1}`)
		}
		for _, s := range []string{c.session(), c.session()} {
			for i := range 10 {
				id := c.ok("ReserveTask", `{"session":%q,"queue":"q","waitMs":1000}`, s).get("task.reservation")
				if require.NotEmpty(t, id); i < 9 {
					c.ok("FinishTask", `{"reservation":%q}`, id)
				}
			}
		}
	})
}

func TestADrainedInstanceIsNotListed(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, _ *node.Node, c client) {
		listed := func() string {
			time.Sleep(time.Second)
			return c.ok("LookupService", `{"name":"db","tags":["v1"]}`).get("instances.0.addr")
		}
		const register = `{"session":%q,"name":"db","addr":"127.0.0.1:1","tags":["v1"]}`
		id := c.ok("RegisterService", register, c.session()).get("registration")
		c.fails("conflict", "RegisterService", register, c.session())
		c.ok("DrainService", `{"registration":%q}`, id)
		require.Empty(t, listed())
		c.ok("DrainService", `{"registration":%q,"undo":true}`, id)
		require.Equal(t, "127.0.0.1:1", listed())
		c.ok("DeregisterService", `{"registration":%q}`, id)
		require.Empty(t, listed())
	})
}

func TestOtherCallsDoNotPushOutTheRequestIDOfAProgram(t *testing.T) {
	onOneNode(t, api.Config{}, func(t *testing.T, n *node.Node, c client) {
		require.NoError(t, n.Admin().SetLimit(t.Context(), node.LimitOnceKeys, 1))
		for i, call := range [][2]string{
			{"Put", `"key":"k"`}, {"Delete", `"key":"k"`}, {"AddCounter", `"name":"c","delta":1`},
			{"Allow", `"name":"l","rate":9`}, {"SubmitTask", `"queue":"q","payload":1`},
		} {
			const request = `{%s,"requestId":"9b1deb4d-3b7d-4bad-9bdd-%012d"}`
			require.Equal(t, c.ok(call[0], request, call[1], i).Body, c.ok(call[0], request, call[1], i).Body)
		}

		const add = `{"name":"c","delta":1,"requestId":%q}`
		for _, id := range []string{"payment-1", numberedUUID(1)} {
			first := c.ok("AddCounter", add, id).Body
			time.Sleep(2 * time.Minute)
			c.ok("AddCounter", add, id+"-other")
			c.ok("AddCounter", add, numberedUUID(len(id)))
			require.Equal(t, first, c.ok("AddCounter", add, id).Body)
		}
	})
}
