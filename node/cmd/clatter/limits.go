package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/internal/display"
	"github.com/clatter-go/clatter/node"
	"github.com/clatter-go/clatter/node/internal/setting"
)

func init() { register(limitsCommand) }

func limitsCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{Use: "limits", Short: "List and change the cluster's limits", GroupID: groupOperate, RunE: a.online(a.listLimits)}
	cmd.AddCommand(&cobra.Command{
		Use:   "set NAME VALUE",
		Short: "Change a limit on all nodes",
		Long: `Change a limit on all nodes. Lowering one asks first, because calls may be refused
or the oldest records dropped.

VALUE is a number such as 2000000, 2,000,000 or 2e6. It may have a unit:
k, M, G and T (or kB, MB, ...) are powers of 1000, and Ki, Mi, Gi and Ti
(or KiB, MiB, ...) are powers of 1024. A number that reads differently from country
to country, such as 100.000 or 1,500G, is refused.

memory_bytes should be twice the size of your data, and must fit the memory of every
voter and standby; see docs/operate/memory.md.`,
		Example: "  clatter limits set memory_bytes 1GiB",
		Args:    cobra.ExactArgs(2),
		PreRunE: func(_ *cobra.Command, args []string) error {
			_, err := parseQuantity(args[1])
			if err == nil && !strings.Contains(strings.ToLower(args[0]), "bytes") && bareBytes.MatchString(args[1]) {
				return usageErrorf("%s is a size in bytes, and %s is not: write the number in full", display.Quote(args[1]), display.Quote(args[0]))
			}
			return err
		},
		RunE: a.streaming(a.setLimit),
	})
	return withList(cmd, "List the limits and their use")
}

func (a *app) listLimits(ctx context.Context, n *node.Node, _ []string) error {
	limits, err := n.Admin().Limits(ctx)
	if err != nil {
		return err
	}
	t := newTable("NAME", "USED", "LIMIT", "WHEN REACHED")
	for _, l := range limits {
		effect := cell{text: "drops or defers"}
		switch {
		case l.Full:
			effect = cell{"refuses now", red}
		case l.Hard:
			effect.text = "refuses"
		}
		limit := limitAmount(l.Name, l.Max)
		if l.Derived {
			limit += " (derived)"
		}
		t.add(string(l.Name), limitAmount(l.Name, l.Used), limit, effect)
	}
	return a.print(limits, t)
}

func (a *app) setLimit(ctx context.Context, n *node.Node, args []string) error {
	name := node.Limit(strings.ReplaceAll(strings.ToLower(strings.TrimSpace(args[0])), "-", "_"))
	value, err := parseQuantity(args[1])
	if err != nil {
		return err
	}
	reading, cancel := a.bounded(ctx)
	defer cancel()
	limits, err := n.Admin().Limits(reading)
	if err != nil {
		return err
	}
	// SetLimit explains an unknown name.
	if i := slices.IndexFunc(limits, func(l node.LimitUsage) bool { return l.Name == name }); i >= 0 && value < limits[i].Max {
		err := a.confirm(ctx, "Lower %s from %s to %s, with %s in use", name,
			limitAmount(name, limits[i].Max), limitAmount(name, value), limitAmount(name, limits[i].Used))
		if err != nil {
			return err
		}
	}
	writing, cancel := a.bounded(ctx)
	defer cancel()
	if err := n.Admin().SetLimit(writing, name, value); err != nil {
		return err
	}
	return a.printLine(map[node.Limit]int64{name: value}, "%s is %s", name, limitAmount(name, value))
}

func limitAmount(name node.Limit, n int64) string {
	if strings.HasSuffix(string(name), "_bytes") {
		return byteSize(n)
	}
	return fmt.Sprint(n)
}

var bareBytes = regexp.MustCompile(`\d *[bB]`) // for a count, "2B" means billions

// parseQuantity reads a count or a size.
func parseQuantity(text string) (int64, error) {
	n, err := setting.Quantity(text)
	if err != nil {
		return 0, usageErrorf("%s is %v", display.Quote(text), err)
	}
	return n, nil
}
