package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/clatter-go/clatter/internal/test/kit/testsize"
	"github.com/clatter-go/clatter/internal/vfs"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/backup"
)

func (p *platform) withStore(manually bool) node.Config {
	return node.Config{Dir: "/data", Backups: node.BackupConfig{Store: backup.Dir(p.TempDir()), RestoreManually: manually}}
}

func TestEmptyDirectoriesWaitForTheOldOnesOrForAnOperator(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		voters := p.ready(p.deploy(3, p.withStore(false))...)
		p.ok(voters[0], "kv", "put", "k", "first")
		require.Contains(p, p.run("backup", "allow-restore", "--addr", voters[0].cfg.Listen).stderr, "already has a state")
		disks := []*vfs.Mem{voters[0].disk, voters[1].disk, voters[2].disk}

		p.start(emptied(p.stop(voters...)...)...)
		join := voters[0].cfg.Join
		all := slices.Concat(voters, p.deploy(1, node.Config{Join: join, NonVoter: true}), p.deploy(1, node.Config{Join: join, ClientOnly: true}))
		time.Sleep(40 * time.Second)
		const harmlessFirst = `bring the old (data )?directories back.*backup allow-restore`
		for _, pod := range all {
			require.Regexp(p, harmlessFirst, pod.Ready(p.within(time.Second)), pod.Name())
			require.Regexp(p, harmlessFirst, pod.log.String(), pod.Name())
		}
		require.Regexp(p, harmlessFirst, p.finding(voters[0], "restore").Action)

		p.stop(all...)
		for i, pod := range voters {
			pod.disk = disks[i]
		}
		p.ready(p.start(voters...)...)
		require.Equal(p, "first", p.ok(voters[0], "kv", "get", "k"))
		p.ok(voters[0], "kv", "put", "k", "second")
		p.ok(voters[0], "doctor")

		p.start(emptied(p.stop(voters...)...)...)
		require.Regexp(p, harmlessFirst, voters[0].Ready(p.within(25*time.Second)))
		p.ok(voters[1], "backup", "allow-restore")
		require.Equal(p, "second", p.ok(voters[0], "kv", "get", "k"))
	})
}

func TestRestoreManuallyHoldsAClusterWithoutDirectories(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		cfg := p.withStore(true)
		cfg.Dir = ""
		pods := p.ready(p.deploy(1, cfg)...)
		p.ok(pods[0], "kv", "put", "k", "first")

		p.start(p.stop(pods...)...)
		require.Error(p, pods[0].Ready(p.within(20*time.Second)))
		require.Regexp(p, "backup allow-restore", p.finding(pods[0], "restore").Action)

		p.ok(pods[0], "backup", "allow-restore")
		require.Equal(p, "first", p.ok(pods[0], "kv", "get", "k"))
	})
}

func TestOldDirectoriesLearnThatTheStoreHasTheNewerState(t *testing.T) {
	onPlatform(t, func(p *platform) {
		cfg := p.withStore(false)
		blue := p.ready(p.deploy(1, cfg)...)[0]
		p.ok(blue, "kv", "put", "k", "blue")
		p.stop(blue)
		green := p.deploy(1, cfg)[0]
		p.ok(green, "backup", "allow-restore")
		p.ok(green, "kv", "put", "k", "green")
		p.stop(green)

		p.ready(p.start(blue)...)
		time.Sleep(10 * time.Second)
		f := p.finding(blue, "backup_conflict")
		for _, text := range []string{f.Action, blue.log.String()} {
			require.Contains(p, text, "store has the newer state")
			require.NotContains(p, text, "away")
		}
		require.Regexp(p, "backup save.*allow-restore", f.Action)
		p.start(emptied(p.stop(blue)...)...)
		p.ok(blue, "backup", "allow-restore")
		require.Equal(p, "green", p.ok(blue, "kv", "get", "k"))
	})
}

func TestAdviceLeadsToTheBackupWhenAWorkerOutlivesAllDisks(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		voters := p.ready(p.deploy(3, p.withStore(false))...)
		p.ok(voters[0], "kv", "put", "k", "v")
		worker := p.ready(p.deploy(1, node.Config{Join: voters[0].cfg.Join, NonVoter: true})...)[0]
		for _, pod := range emptied(p.stop(voters...)...) {
			p.start(pod)
			time.Sleep(15 * time.Second)
		}
		const steps = `data director.*stop every member, including workers, move the new directories aside, start the nodes on the backup store, and run .*allow-restore`
		for _, pod := range p.pods {
			require.Regexp(p, steps, pod.Ready(p.within(time.Second)))
		}
		require.Regexp(p, steps, p.finding(voters[0], "quorum").Action)

		p.start(emptied(p.stop(p.pods...)...)...)
		p.ok(worker, "backup", "allow-restore")
		require.Equal(p, "v", p.ok(worker, "kv", "get", "k"))
	})
}

func TestAdviceRestoresTheToleranceOfFiveVotersScaledToThree(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		pods := p.ready(p.deploy(5, node.Config{Dir: "/data", Voters: 5})...)
		p.stop(pods[3:]...)
		time.Sleep(10 * time.Second)
		require.Zero(p, p.gauge(pods[0], "clatter_raft_tolerates"))

		p.follow(p.finding(pods[0], "voter_down"))
		require.NoError(p, pods[2].Close())
		p.ok(pods[0], "kv", "put", "k", "v")
	})
}

func TestAdviceMovesTheVoteOfAHungDiskToAStandby(t *testing.T) {
	onPlatform(t, func(p *platform) {
		voters := p.ready(p.deploy(3, node.Config{Dir: "/data"})...)
		standby := p.ready(p.deploy(1, node.Config{Dir: "/data", Join: voters[0].cfg.Join})...)[0]
		repaired := make(chan struct{})
		defer close(repaired)
		voters[0].disk.Fault(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				<-repaired
			}
			return nil
		})
		p.ok(standby, "kv", "put", "k", "v")
		time.Sleep(20 * time.Second)
		require.Greater(p, p.gauge(voters[0], "clatter_raft_fsync_seconds"), 10.0)
		require.Zero(p, p.gauge(standby, "clatter_raft_tolerates"))

		p.follow(p.finding(standby, "slow_disk"))
		require.NoError(p, voters[1].Close())
		p.ok(standby, "kv", "put", "k", "v")
	})
}

func TestAdviceClearsAnotherHistoryOutOfTheStore(t *testing.T) {
	testsize.Large(t)
	onPlatform(t, func(p *platform) {
		bucket, aside := p.TempDir(), p.TempDir()
		pilot := p.ready(p.deploy(1, node.Config{Backups: node.BackupConfig{Store: backup.Dir(bucket)}})...)[0]
		p.ok(pilot, "kv", "put", "k", "pilot")
		time.Sleep(time.Minute)
		p.stop(p.ready(p.start(p.stop(pilot)...)...)...)

		pods := p.ready(p.deploy(3, node.Config{Backups: node.BackupConfig{Store: backup.Dir(p.TempDir())}})...)
		p.ok(pods[0], "kv", "put", "k", "production")
		for _, pod := range pods {
			pod.cfg.Backups.Store = backup.Dir(bucket)
			p.ready(p.start(p.stop(pod)...)...)
		}
		time.Sleep(15 * time.Second)
		require.EqualValues(p, 1, p.gauge(pods[0], "clatter_backup_conflict"))
		const risks = `can pause it, and a restart of all its nodes would restore the other`
		require.Contains(p, pods[0].log.String(), risks)
		f := p.finding(pods[0], "backup_conflict")
		require.Contains(p, f.Problem, risks)
		p.follow(f)

		named, err := filepath.Glob(filepath.Join(bucket, regexp.MustCompile(`[^" ]+\*`).FindString(f.Problem)))
		require.NoError(p, err)
		require.NotEmpty(p, named)
		require.Contains(p, f.Action, "earlier generations")
		earlier, err := filepath.Glob(filepath.Join(filepath.Dir(named[0]), "00000001*"))
		require.NoError(p, err)
		for _, file := range slices.Concat(named, earlier) {
			require.NoError(p, os.Rename(file, filepath.Join(aside, filepath.Base(file))))
		}
		time.Sleep(20 * time.Second)
		p.ok(pods[0], "doctor")
		p.ready(p.start(p.stop(pods...)...)...)
		require.Equal(p, "production", p.ok(pods[0], "kv", "get", "k"))
	})
}

func TestALightClientSaysThatItHasOutlivedItsCluster(t *testing.T) {
	onPlatform(t, func(p *platform) {
		voter, file := p.ready(p.deploy(1, node.Config{Dir: "/data"})...)[0], p.TempDir()+"/backup"
		client := p.ready(p.deploy(1, node.Config{Join: voter.cfg.Join, ClientOnly: true})...)[0]
		p.ok(voter, "kv", "put", "k", "v")
		p.ok(voter, "backup", "save", file)
		old := voter.disk

		p.stop(voter)
		require.NotContains(p, client.Ready(p.within(15*time.Second)).Error(), "another cluster")
		require.Zero(p, p.gauge(client, "clatter_other_cluster_nodes"))

		outlive := func() {
			p.ready(p.start(emptied(voter)...)...)
			require.Regexp(p, `another cluster .* restart this node`, client.Ready(p.within(15*time.Second)))
			require.EqualValues(p, 1, p.gauge(client, "clatter_other_cluster_nodes"))
		}
		outlive()
		p.stop(voter)
		voter.disk = old // only the mount was missing
		p.ready(p.start(voter)[0], client)
		time.Sleep(5 * time.Second)
		require.Zero(p, p.gauge(client, "clatter_other_cluster_nodes"))

		p.stop(voter)
		outlive()
		p.ok(voter, "backup", "restore", file)
		e, err := p.start(p.stop(client)...)[0].KV("").Get(p.within(5*time.Second), "k")
		require.NoError(p, err)
		require.Equal(p, "v", string(e.Value))
	})
}
