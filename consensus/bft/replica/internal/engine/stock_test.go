//go:build stock

package engine

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cometbft/cometbft/abci/example/kvstore"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/config"
	cmted "github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/libs/log"
	"github.com/cometbft/cometbft/mempool"
	"github.com/cometbft/cometbft/node"
	"github.com/cometbft/cometbft/p2p"
	"github.com/cometbft/cometbft/privval"
	"github.com/cometbft/cometbft/proxy"
	"github.com/cometbft/cometbft/types"
	"github.com/stretchr/testify/require"
)

func init() { newStock = func(tb testing.TB) putFunc { return newStockCluster(tb).put } }

// stockCluster is four unmodified CometBFT nodes with its example key-value
// application. Its callers are in the process and sign nothing, which favors it.
type stockCluster struct {
	configs []*config.Config
	keys    []cmted.PrivKey
	genesis *types.GenesisDoc
	apps    []*kvstore.Application
	nodes   []*node.Node
	writes  atomic.Int64
	waiting sync.Map // from transaction to chan struct{}
}

type stockApp struct {
	*kvstore.Application
	cluster *stockCluster
}

func (a stockApp) FinalizeBlock(ctx context.Context, req *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	res, err := a.Application.FinalizeBlock(ctx, req)
	for _, tx := range req.Txs {
		if answers, ok := a.cluster.waiting.Load(string(tx)); ok {
			answers.(chan struct{}) <- struct{}{}
		}
	}
	return res, err
}

func newStockCluster(tb testing.TB) *stockCluster {
	const n = 4
	c := &stockCluster{genesis: &types.GenesisDoc{ChainID: "stock", GenesisTime: time.Now()}, nodes: make([]*node.Node, n)}
	var addrs []string
	for range n {
		key := cmted.GenPrivKey()
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(tb, err)
		require.NoError(tb, l.Close()) // a node cannot be given a listener
		addrs = append(addrs, p2p.IDAddressString(p2p.PubKeyToID(key.PubKey()), l.Addr().String()))
		c.genesis.Validators = append(c.genesis.Validators, types.GenesisValidator{PubKey: key.PubKey(), Power: votingPower})

		cfg := config.DefaultConfig()
		cfg.Consensus = consensusConfig(DefaultTimeout)
		cfg.Consensus.WalPath = config.DefaultConsensusConfig().WalPath
		cfg.Consensus.PeerGossipSleepDuration = time.Millisecond // polling is its only way to send
		cfg.RPC.ListenAddress, cfg.TxIndex.Indexer, cfg.Storage.DiscardABCIResponses = "", "null", true
		cfg.Mempool.Broadcast = false // callers send to all nodes
		cfg.P2P.ListenAddress, cfg.P2P.PexReactor, cfg.P2P.AllowDuplicateIP, cfg.P2P.AddrBookStrict = l.Addr().String(), false, true, false
		cfg.P2P.FlushThrottleTimeout, cfg.P2P.SendRate, cfg.P2P.RecvRate = 0, 1<<30, 1<<30
		config.EnsureRoot(cfg.SetRoot(tb.TempDir()).RootDir)
		privval.NewFilePV(key, cfg.PrivValidatorKeyFile(), cfg.PrivValidatorStateFile()).Save()
		c.keys, c.configs = append(c.keys, key), append(c.configs, cfg)
		c.apps = append(c.apps, kvstore.NewPersistentApplication(cfg.DBDir()))
	}
	for i, cfg := range c.configs {
		cfg.P2P.PersistentPeers = strings.Join(addrs[:i], ",")
		c.start(tb, i, log.NewNopLogger())
	}
	tb.Cleanup(func() {
		// Its gossip panics if it reads a closed store, so all gossip ends first.
		for _, n := range c.nodes {
			_ = n.Switch().Stop()
		}
		time.Sleep(time.Second)
		for i, n := range c.nodes {
			_ = n.Stop()
			_ = c.apps[i].Close()
		}
	})
	require.Eventually(tb, func() bool {
		for _, n := range c.nodes {
			if n.BlockStore().Height() == 0 || n.Switch().Peers().Size() < len(c.nodes)-1 || n.ConsensusReactor().WaitSync() {
				return false
			}
		}
		return true
	}, time.Minute, 50*time.Millisecond)
	return c
}

func (c *stockCluster) start(tb testing.TB, i int, logger log.Logger) {
	cfg := c.configs[i]
	n, err := node.NewNode(cfg, privval.LoadFilePV(cfg.PrivValidatorKeyFile(), cfg.PrivValidatorStateFile()), &p2p.NodeKey{PrivKey: c.keys[i]},
		proxy.NewLocalClientCreator(stockApp{c.apps[i], c}), func() (*types.GenesisDoc, error) { return c.genesis, nil },
		config.DefaultDBProvider, node.DefaultMetricsProvider(cfg.Instrumentation), logger)
	require.NoError(tb, err)
	require.NoError(tb, n.Start())
	c.nodes[i] = n
}

// put returns when f+1 nodes have executed the write.
func (c *stockCluster) put(ctx context.Context, key string) error {
	tx := fmt.Sprintf("%s=%0*d", key, valueBytes, c.writes.Add(1))
	answers := make(chan struct{}, 4*len(c.nodes))
	c.waiting.Store(tx, answers)
	defer c.waiting.Delete(tx)
	for _, n := range c.nodes {
		if n.IsRunning() {
			_ = n.Mempool().CheckTx([]byte(tx), nil, mempool.TxInfo{}) // it refuses one that is already in a block
		}
	}
	for range 2 {
		select {
		case <-answers:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
