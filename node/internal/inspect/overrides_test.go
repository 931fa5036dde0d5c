package inspect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/workqueue"
)

func TestLimitsAreReadAsWrittenOrRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[Limits]workqueue.Overrides{
		{Concurrency: " 010 ", ConcurrencyPerKey: "Unlimited"}: {Concurrency: 10, ConcurrencyPerKey: workqueue.Unlimited},
		{Rate: "10 / min"}:          {Rate: workqueue.Rate{Starts: 10, Per: time.Minute}},
		{Rate: "3/90s", Burst: "2"}: {Rate: workqueue.Rate{Starts: 3, Per: 90 * time.Second, Burst: 2}},
		{Rate: "unlimited"}:         {Rate: workqueue.Rate{Starts: workqueue.Unlimited}},
	} {
		got, err := text.parse()
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, bad := range []Limits{
		{}, {Concurrency: "0"}, {Concurrency: "1.000"}, {ConcurrencyPerKey: "-1"}, {Burst: "5"},
		{Rate: "10"}, {Rate: "10/60"}, {Rate: "10/0s"}, {Rate: "/s"}, {Rate: "0/s"}, {Rate: "unlimited", Burst: "5"},
	} {
		_, err := bad.parse()
		require.ErrorIs(t, err, consensus.ErrInvalid, "%+v", bad)
	}
}
