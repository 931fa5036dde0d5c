package site_test

import (
	"path"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node/internal/sitetest"
	"github.com/clatter-go/clatter/node/site"
)

// disk returns the disk of the source's only node, which nodetest does not export.
func (m *mirrored) disk() *vfs.Mem {
	return (*vfs.Mem)(reflect.ValueOf(m.nyc.Cluster).Elem().FieldByName("disks").Index(0).UnsafePointer())
}

// image copies the files on that disk.
func (m *mirrored) image() map[string][]byte {
	disk, files := m.disk(), map[string][]byte{}
	for paths := []string{"/data"}; len(paths) > 0; paths = paths[1:] {
		names, err := disk.List(paths[0])
		if err != nil {
			files[paths[0]] = must(vfs.ReadFile(disk, paths[0]))(m.t)
		}
		for _, name := range names {
			paths = append(paths, path.Join(paths[0], name))
		}
	}
	return files
}

// boot restarts the source from an image, without its gateway.
func (m *mirrored) boot(image map[string][]byte) {
	m.nyc.StopGateway(0)
	m.nyc.Crash(0)
	for name := range m.image() {
		require.NoError(m.t, m.disk().Remove(name))
	}
	for name, data := range image {
		require.NoError(m.t, vfs.WriteFile(m.disk(), name, data))
	}
	m.nyc.Cluster.Restart(0)
}

// catchUp raises the source's revision with keys that are not mirrored.
func (m *mirrored) catchUp() kv.Rev { return putAll(m.t, m.nyc.Node(0).KV("other/"), "k", 100, "") }

func (m *mirrored) compact() {
	require.NoError(m.t, m.nyc.Node(0).KV("").Compact(m.t.Context(), m.catchUp()))
}

func TestAMirrorKeepsItsCopyFromARolledBackSource(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, meanwhile := range map[string]func(m *mirrored){
		"behind":                         func(*mirrored) {},
		"caught up":                      func(m *mirrored) { m.catchUp(); m.put("a") },
		"the same keys, written again":   func(m *mirrored) { m.put("a", "d"); m.catchUp() },
		"without history":                func(m *mirrored) { m.catchUp(); m.put("a"); m.compact() },
		"without the last key's history": func(m *mirrored) { m.catchUp(); m.put("d"); m.compact() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				m := newMirrored(t, f, 1)
				image := m.image()
				m.put("a", "d")
				m.requireFollows()
				kept := m.copied()
				m.boot(image)
				meanwhile(m)
				m.nyc.StartGateway(0)
				m.requireRefuses(kept)
			})
		})
	}
}

func TestAMirrorContinuesOnceARolledBackSourceHasItsDataAgain(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	for name, restore := range map[string]bool{"the current disk": false, "a restore": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T, f *sitetest.Federation) {
				m := newMirrored(t, f, 1)
				old := m.image()
				m.put("d")
				m.requireFollows()
				current, saved := m.image(), m.backup()
				m.boot(old)
				m.nyc.StartGateway(0)
				until(t, time.Minute, "the mirror refuses", func() bool { return m.info().Refused })
				if restore {
					require.NoError(t, m.nyc.Node(0).Admin().Restore(t.Context(), saved))
				} else {
					m.boot(current)
					m.nyc.StartGateway(0)
				}
				m.remove("a")
				m.requireFollows()
			})
		})
	}
}

func TestAMirrorFollowsARestartedSourceThatHasLostNoneOfItsKeys(t *testing.T) {
	testsize.Large(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		m := newMirrored(t, f, 1)
		image := m.image()
		lost := m.catchUp()
		until(t, time.Minute, "the cursor advances", func() bool { return m.info().Rev >= lost })
		m.boot(image)
		m.put("a")
		m.nyc.StartGateway(0)
		m.requireFollows()
		for _, meanwhile := range []func(){
			func() { m.remove("c"); m.put("d") },
			func() { m.put("d", "e"); m.compact() },
			func() { m.remove("a"); m.compact() },
			func() { m.remove("b"); m.remove("d"); m.remove("e"); m.compact() },
		} {
			m.boot(m.image())
			meanwhile()
			m.nyc.StartGateway(0)
			m.requireFollows()
		}
	})
}

func TestAMirrorDoesNotTakeALaggingReplicaForARollback(t *testing.T) {
	testsize.Medium(t)
	t.Parallel()
	bubble(t, func(t *testing.T, f *sitetest.Federation) {
		fra, nyc := f.Add("fra", 1, 1, site.Export{}), f.Add("nyc", 3, 1, exportSource)
		m := &mirrored{t, f, fra, nyc}
		startMirror(t, fra.Sites(0).At("nyc"), "copy/") // a refusal would end it with an error
		m.put("a")
		m.requireFollows()
		nyc.StartGateway(2)
		time.Sleep(3 * time.Second)
		nyc.Partition([]int{0, 1}, []int{2})
		m.put("b")
		m.requireFollows()
		nyc.StopGateway(0)
		m.remove("b")
		time.Sleep(3 * time.Second)
		nyc.Heal()
		m.requireFollows()
	})
}
