package ask

import (
	"time"

	"github.com/clatter-go/clatter/internal/command"
)

// Children lists a page of what is directly below a directory of keys. A page that continues needs a recent revision.
func Children(dir, after string, rev command.Rev, limit uint64) Query[command.KeyList] {
	q := command.Query{Kind: command.QueryChildren, Name: dir, After: after, Rev: rev, Limit: limit}
	return answeredBy[command.KeyList](q)
}

// Vacancies lists a page of the elections that have no leader, with only Name and Free. If the page has More, its last
// entry may have a leader.
func Vacancies(after string) Query[command.LockList] {
	q := command.Query{Kind: command.QueryVacancies, Space: command.SpaceElection, After: after}
	return converted(q, onlyOK, func(res command.Result) (page command.LockList, _ error) {
		if err := command.Decode(res.Body, &page); err != nil || res.N == 0 {
			return page, err
		}

		// Without sessions the cluster's clock may stand still. N is then the time at which Free was measured.
		idle := max(time.Since(time.Unix(0, int64(res.N))), 0)
		for i := range page.Locks {
			page.Locks[i].Free += uint64(idle)
		}
		return page, nil
	})
}
