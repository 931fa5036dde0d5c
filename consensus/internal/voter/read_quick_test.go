package voter_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/internal/config"
	"github.com/clatter-go/clatter/consensus/internal/enginetest"
	"github.com/clatter-go/clatter/consensus/internal/voter"
	"github.com/clatter-go/clatter/transport/memnet"
)

func TestReadsAtTheLeaderHardlyNoticeTheLossOfEitherFollower(t *testing.T) {
	const delay = 50 * time.Microsecond
	for lost := range 2 {
		synctest.Test(t, func(t *testing.T) {
			c := enginetest.New(t, 3, func(_ int, cfg *config.Config) { cfg.Pace = config.LAN })
			defer c.Stop()
			lead := c.Leader()
			require.NoError(t, lead.Put(t.Context(), "k", "v"))
			time.Sleep(time.Second) // for rounds that began before the election to end
			c.Net.SetAll(memnet.Rule{Delay: delay})
			for i := range 60 {
				if i == 30 {
					c.Net.Isolate(c.Others(lead)[lost].Addr)
				}
				began := time.Now()
				_, err := lead.Get(t.Context(), "k")
				require.NoError(t, err)
				require.Less(t, time.Since(began), 2*voter.Linger, "read %d", i)
			}
		})
	}
}
