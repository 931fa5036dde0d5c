package doctor

import (
	"maps"
	"slices"
	"strings"

	"github.com/clatter-go/clatter/node/internal/operator"
)

// checkPolicies compares the Authorize of the nodes. It leaves out those that do not report theirs.
func (e *examination) checkPolicies() {
	e.checkFiles()
	e.checkCertificates()
	nodes := map[string][]string{} // by policy
	for _, v := range e.views {
		if v.err == nil && v.Policy != "" {
			nodes[v.Policy] = append(nodes[v.Policy], v.name)
		}
	}
	without, custom := nodes[operator.PolicyNone], nodes[operator.PolicyFunc]
	delete(nodes, operator.PolicyNone)
	if len(nodes) == 0 {
		return
	}
	e.checkMissingPolicies(without, slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(nodes))...))))

	delete(nodes, operator.PolicyFunc)
	if len(nodes) > 1 {
		var groups []string
		for digest, names := range nodes {
			groups = append(groups, someNames(names)+" with "+digest)
		}
		slices.Sort(groups)
		e.report(Warning, "policy_differs",
			"Before you restart another node, check that all are ready and that the new policy lets every voter vote; if not, go back to the old one. "+
				"Then give all nodes the same one. A policy file needs no restart, and 'clatter policy check --help' says how to print its digest.",
			"The nodes have %d different policies, so a permission depends on which node is asked: %s.",
			len(groups), strings.Join(groups[:min(len(groups), maxRepeats)], "; "))
	}
	if len(nodes) > 0 && len(custom) > 0 {
		e.report(Note, "policy_function", "Check that the function allows the same as the policy of the other nodes.",
			"%s running with an AuthorizeFunc, which cannot be compared with the policy of the others.", namesAre(custom))
	}
}

func (e *examination) checkMissingPolicies(without, with []string) {
	const action = "Give every node the same Config.Authorize, or an agent --policy-file, and restart them one at a time."
	replicas := e.Names(func(m Member) bool { return slices.Contains(without, m.Name) && (m.Votes() || m.Role == RoleStandby) })
	if len(replicas) > 0 {
		e.report(Error, "policy_missing", action,
			"%s voting or a standby without the policy of %s. While such a node leads, no permission is checked.", namesAre(replicas), someNames(with))
	}
	if others := slices.DeleteFunc(without, func(name string) bool { return slices.Contains(replicas, name) }); len(others) > 0 {
		e.report(Warning, "policy_missing", action,
			"%s running without the policy of %s. "+
				"Where voters have a policy, such a node is no gateway and shares tasks only with voters.",
			namesAre(others), someNames(with))
	}
}

// checkFiles reports the files that nodes could not reload, once for each cause.
func (e *examination) checkFiles() {
	nodes := map[string][]string{} // by cause
	for _, v := range e.views {
		for file, problem := range v.BadFiles {
			cause := file + " file that is not in force: " + problem
			nodes[cause] = append(nodes[cause], v.name)
		}
	}
	causes := slices.Sorted(maps.Keys(nodes))
	for _, cause := range causes[:min(len(causes), maxRepeats)] {
		e.report(Warning, "reload_failed",
			"Correct the cause; the node reads the file again by itself. "+
				"Do not restart it before that: a node does not start with a bad file.",
			"%s running with a %s", namesAre(nodes[cause]), cause)
	}
}
