package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clatter-go/clatter/consensus"
	"github.com/clatter-go/clatter/internal/access"
	"github.com/clatter-go/clatter/internal/command/permit"
	"github.com/clatter-go/clatter/node/internal/conffile"
	"github.com/clatter-go/clatter/node/internal/policyfile"
	"github.com/clatter-go/clatter/node/service"
)

func init() { register(policyCommand) }

func policyCommand(a *app) *cobra.Command {
	var site string
	check := &cobra.Command{
		Use:   "check FILE [NODE ACTION [KIND NAME]]",
		Short: "Validate a policy file, or explain what it says about a request",
		Long: `Validate a policy file, or explain what it says about a request. It needs no cluster.

The actions read, submit, work, write and manage take a KIND and a NAME. A NAME that
ends in * asks for a scan or watch. monitor, backup, admin and vote take neither.
The exit code is 2 for a bad file and 7 for a refusal.`,
		Example: `  clatter policy check policy.yaml
  clatter policy check policy.yaml web-1 submit queue emails
  clatter policy check policy.yaml web-1 read key 'config/*'`,
		Args:    argCount(1, 5),
		PreRunE: func(cmd *cobra.Command, _ []string) error { return rejectEmpty(cmd.Flags(), "site") },
		RunE:    func(_ *cobra.Command, args []string) error { return a.checkPolicy(args[0], args[1:], site) },
	}
	check.Flags().StringVar(&site, "site", "", "`name` of the other site that the request goes to")
	cmd := &cobra.Command{Use: "policy", Short: "Check a policy file", GroupID: groupRun}
	cmd.AddCommand(check)
	return cmd
}

// policyVerdict is the result of "policy check" for a request.
type policyVerdict struct {
	Allowed bool   `json:"allowed"`
	Role    string `json:"role,omitempty"`
	Line    int    `json:"line,omitempty"`
	Reason  string `json:"reason"`
}

func (a *app) checkPolicy(path string, request []string, site string) error {
	file, err := conffile.Open(path, policyfile.Parse)
	if err != nil {
		return withExit(exitUsage, err)
	}
	policy := file.Initial
	if len(request) == 0 {
		summary := struct {
			Roles  int    `json:"roles"`
			Digest string `json:"digest"`
		}{len(policy.Roles), policy.Digest()}
		return a.printLine(summary, "the policy is valid: %s, digest %s", counted(summary.Roles, "role"), summary.Digest)
	}
	asked, err := parseAccess(request[1:])
	if err != nil {
		return withExit(exitUsage, err)
	}
	verdict := explainPolicy(policy, request[0], site, asked)
	if other, ok := asked.Alternative(); ok && !verdict.Allowed {
		verdict = explainPolicy(policy, request[0], site, other)
	}
	if err := a.printLine(verdict, "%s", verdict.Reason); err != nil || verdict.Allowed {
		return err
	}
	return withExit(exitRefused, nil)
}

// parseAccess reads "ACTION [KIND NAME]".
func parseAccess(words []string) (asked permit.Access, err error) {
	asked = permit.Access{Action: permit.Action(strings.ToLower(optionalArg(words))), Kind: permit.Cluster}
	if len(words) == 1 && slices.Contains(policyfile.OnCluster, asked.Action) {
		return asked, nil
	}
	if len(words) != 3 || !slices.Contains(policyfile.OnNames, asked.Action) {
		return asked, fmt.Errorf("after the node, give one of %s with a kind and a name, or one of %s", policyfile.OnNames, policyfile.OnCluster)
	}
	if asked.Kind, err = policyfile.ParseKind(words[1]); err != nil {
		return asked, err
	}
	if asked.Action == policyfile.Submit && asked.Kind != permit.Queue {
		return asked, errors.New("submit is only for the kind queue")
	}
	asked.Name, asked.Prefix = strings.CutSuffix(words[2], "*")
	if asked.Kind == permit.Service { // as a node sees it, because the gateways' service has its own rule
		asked.Kind, asked.Name = permit.Key, service.Prefix+strings.ToLower(asked.Name)
	}
	return asked, nil
}

func explainPolicy(policy *policyfile.Policy, node, site string, asked permit.Access) (v policyVerdict) {
	submits := asked.Action == policyfile.Submit
	if submits {
		asked.Action = permit.Write
	}
	for _, a := range slices.Backward(asked.AppendLogical(nil)) {
		q := access.Question{Node: node, Action: a.Action, Kind: a.Kind, Name: a.Name, Prefix: a.Prefix, Site: site, Submits: submits}
		if other, exists := a.Alternative(); exists && policy.Authorize(q) != nil {
			q.Kind, q.Name, q.Prefix = other.Kind, other.Name, other.Prefix
		}
		if err := policy.Authorize(q); err != nil {
			denied := consensus.DeniedError{Node: node, Action: a.Action, Kind: a.Kind, Name: a.Name, Prefix: a.Prefix, Site: site, Reason: err.Error()}
			return policyVerdict{Reason: denied.Error()}
		}
		g := policy.Find(q)
		v = policyVerdict{true, g.Role, g.Line, fmt.Sprintf("allowed: role %q has %s (line %d)", g.Role, g, g.Line)}
	}
	return v
}
