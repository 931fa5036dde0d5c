package archive_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/node"
)

// conditionalStore is a memStore with conditional writes.
type conditionalStore struct {
	*memStore

	refusal error                   // of every conditional write
	before  func(name string) error // is called for every other write
}

func (s *conditionalStore) PutIfAbsent(_ context.Context, name string, r io.Reader, _ int64) error {
	if s.refusal != nil {
		return s.refusal
	}
	data, err := io.ReadAll(r)
	failed := s.call(func() {
		if _, exists := s.objects[name]; exists {
			err = fs.ErrExist
		} else {
			s.objects[name] = data
		}
	})
	return errors.Join(failed, err)
}

func (s *conditionalStore) Put(ctx context.Context, name string, r io.Reader, size int64) error {
	if s.before != nil {
		if err := s.before(name); err != nil {
			return err
		}
	}
	return s.memStore.Put(ctx, name, r, size)
}

// named returns the objects whose names have a suffix.
func (s *memStore) named(suffix string) (names []string) {
	s.with(func() {
		for name := range s.objects {
			if strings.HasSuffix(name, suffix) {
				names = append(names, name)
			}
		}
	})
	return names
}

func (f *fleet) serves(n *node.Node) bool { return n.Ready(f.within(50*time.Millisecond)) == nil }

func TestOnlyOneOfTwoClustersClaimsAGeneration(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.store.delay, f.cfg.Backups.Store = 200*time.Millisecond, &conditionalStore{memStore: f.store}
		a, b := f.launch(1)[0], f.launch(1)[0]
		for range 30 {
			time.Sleep(100 * time.Millisecond)
			require.LessOrEqual(f, len(f.store.named(".claim")), 1)
		}
		require.NotEqual(f, f.serves(a), f.serves(b))
		require.Contains(f, f.log.String(), "has reserved the next generation")
	})
}

func TestAGroupKeepsItsReservationWhenItTriesAgain(t *testing.T) {
	inBubble(t, func(f *fleet) {
		began := time.Now()
		f.cfg.Backups.Store = &conditionalStore{memStore: f.store, before: func(string) error {
			if time.Since(began) < time.Second {
				return errStale
			}
			return nil
		}}
		f.single()
		require.Equal(f, []string{"clatter/.00000001.generation"}, f.store.named(".generation"))
		require.NotContains(f, f.log.String(), "has reserved")
	})
}

func TestAbandonedReservationsAreOutwaitedTogetherAndPruned(t *testing.T) {
	inBubble(t, func(f *fleet) {
		f.cfg.Backups.Store, f.cfg.Backups.Interval = &conditionalStore{memStore: f.store}, time.Second
		f.store.objects["clatter/.00000001.generation"] = []byte(`{"cluster":"00000000000000ff","epoch":"0"}` + "\n")
		f.store.objects["clatter/.00000002.generation"] = []byte{} // its writer crashed
		n := f.launch(1)[0]
		require.ErrorContains(f, n.Ready(f.within(14*time.Second)), "has reserved the next generation")
		require.NoError(f, n.Ready(f.within(5*time.Second)))
		time.Sleep(2 * time.Second)
		require.Equal(f, []string{"clatter/.00000003.generation"}, f.store.named(".generation"))
	})
}

func TestASlowHolderOfAReservationAndItsSuccessorDoNotBothServe(t *testing.T) {
	inBubble(t, func(f *fleet) {
		// The second group passes over the reservation, and its claim arrives after that of the first.
		passed := make(chan struct{})
		f.cfg.Backups.Interval = time.Second
		f.cfg.Backups.Store = &conditionalStore{memStore: f.store, before: func(name string) error {
			if <-passed; strings.HasSuffix(name, ".backup") { // a new backup would give it away too
				return errStale
			}
			return nil
		}}
		slow := f.launch(1)[0]
		time.Sleep(time.Second)
		pass := sync.OnceFunc(func() { close(passed) })
		f.cfg.Backups.Store = &conditionalStore{memStore: f.store, before: func(string) error {
			pass()
			time.Sleep(time.Second)
			return nil
		}}
		next := f.launch(1)[0]
		select {
		case <-passed:
		case <-time.After(time.Minute):
			pass()
			f.Fatal("the reservation was never passed over")
		}
		for range 30 {
			require.False(f, f.serves(next) && f.serves(slow))
			time.Sleep(50 * time.Millisecond)
		}
		require.True(f, f.serves(slow))
	})
}

func TestAStoreWhoseConditionalWritesFailStillWorks(t *testing.T) {
	for _, refusal := range []error{errors.ErrUnsupported, errors.New("internal server error")} {
		t.Run(refusal.Error(), func(t *testing.T) {
			inBubble(t, func(f *fleet) {
				f.cfg.Backups.Store = &conditionalStore{memStore: f.store, refusal: refusal}
				n := f.single()
				f.put(n, "saved")
				f.leave(n)
				require.Equal(f, "saved", f.get(f.single()))
			})
		})
	}
}
