package ui

import (
	"context"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/consensus/kv"
	"github.com/clatter-go/clatter/node/site"
)

type mirrorRow struct {
	site.MirrorInfo
	Rev   kv.Rev `json:"rev,string"`
	Stale bool   `json:"stale"`
}

type sitesView struct {
	Sites   []site.Info     `json:"sites"`
	Problem string          `json:"problem,omitempty"` // why Sites is unknown
	Mirrors list[mirrorRow] `json:"mirrors"`
}

func (d *dashboard) sites(ctx context.Context, r request) (any, error) {
	var v sitesView
	brief, cancel := context.WithTimeout(ctx, stretch(d.node, queryTimeout))
	defer cancel()
	var err error
	if v.Sites, err = d.federation().List(brief); err != nil {
		v.Problem = err.Error()
	}
	mirrors, err := d.federation().Mirrors(ctx, kv.Stale(consensus.AnyAge))
	v.Mirrors.Total = len(mirrors)
	for _, m := range mirrors {
		switch rows := v.Mirrors.Rows; {
		case m.To <= r.Get("after"):
		case len(rows) == pageSize:
			v.Mirrors.Next = rows[pageSize-1].To
		default:
			v.Mirrors.Rows = append(rows, mirrorRow{m, m.Rev, m.Stale()})
		}
	}
	return v, err
}
