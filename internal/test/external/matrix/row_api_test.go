package matrix

import (
	"cmp"
	"context"
	"maps"
)

func init() {
	all := promises{"once": "A repeat with the same requestId gets the first result."}
	maps.Copy(all, lockPromises)
	row(feature{name: "api", packages: []string{"node/api", "node/api/clatterv1"}, workload: useAPI, promises: all})
}

func useAPI(name string) program {
	var invoice resource
	return func(p *process) (step, error) {
		a, err := newAPICaller(p)
		return func(ctx context.Context, c *call) error {
			c.eventually("released", isFree(name))
			return a.inSession(ctx, func(session string) error {
				if err := lockThroughAPI(ctx, a, session, name, &invoice); err != nil {
					return err
				}
				return workThroughAPI(ctx, a, c, session, name)
			})
		}, err
	}
}

func lockThroughAPI(ctx context.Context, a apiCaller, session, name string, r *resource) error {
	held, err := a.post(ctx, "Lock", `{"session":%q,"name":%q}`, session, name)
	if err != nil {
		return err
	}
	renew := func() (apiAnswer, error) { return a.post(ctx, "RenewSession", `{"session":%q}`, session) }
	err = a.brief(whileValid(renew, func(valid context.Context) error { return r.use(valid, a.process, held.Token, workTime) }))
	if err == nil {
		err = a.underLease(errOf(a.post(ctx, "Put", `{"key":%q,"guard":%q}`, name+"/paid", held.Hold)))
	}
	return cmp.Or(err, a.frees(errOf(a.post(ctx, "Unlock", `{"hold":%q}`, held.Hold))))
}

func workThroughAPI(ctx context.Context, a apiCaller, c *call, session, name string) error {
	const submit = `{"queue":%q,"payload":{},"requestId":%q}`
	first, err := a.post(ctx, "SubmitTask", submit, name, c.id)
	if err != nil {
		return err
	}
	again, err := a.post(ctx, "SubmitTask", submit, name, c.id)
	c.check("once", err != nil || again.ID == first.ID || c.undone(), "%s, and at first %s", again.ID, first.ID)
	got, err := a.post(ctx, "ReserveTask", `{"session":%q,"queue":%q,"waitMs":4000}`, session, name)
	if err = cmp.Or(err, want(got.Task.Reservation != "", "no task came")); err != nil {
		return err
	}
	return c.frees(errOf(a.post(ctx, "FinishTask", `{"reservation":%q}`, got.Task.Reservation)))
}
